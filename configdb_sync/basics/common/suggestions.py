"""Suggest corrections for a misspelled name."""

import difflib
from collections.abc import Iterable

_SAME_LETTERS_SIMILARITY = 0.9
_MAX_SUGGESTIONS = 5


def find_similar_names(name: str, candidates: Iterable[str], min_similarity: float = 0.6) -> dict[str, float]:
    """Return likely corrections for a misspelled name, best match first, each with a similarity from 0 to 1."""
    names = list(dict.fromkeys(candidates))
    matches = difflib.get_close_matches(name, names, _MAX_SUGGESTIONS, min_similarity)
    similarities = {match: difflib.SequenceMatcher(None, match, name).ratio() for match in matches}
    # difflib looks for common substrings, so it misses short words with swapped letters or a different case.
    letters = sorted(name.casefold())
    for candidate in names:
        if len(candidate) == len(name) and sorted(candidate.casefold()) == letters:
            similarities[candidate] = max(similarities.get(candidate, 0), _SAME_LETTERS_SIMILARITY)
    return dict(sorted(similarities.items(), key=lambda item: -item[1])[:_MAX_SUGGESTIONS])


def suggest_names(name: str, candidates: Iterable[str]) -> str:
    """Return ``did you mean a or b? `` for a misspelled name, or an empty string if no candidate is similar."""
    matches = find_similar_names(name, candidates)
    return f"did you mean {' or '.join(matches)}? " if matches else ""
