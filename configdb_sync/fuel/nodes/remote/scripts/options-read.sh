# Arguments: (FILE TYPE TITLES)...
# Print "file TYPE" for each file that exists. Follow it with "option TITLE" and "line TEXT" for each of these options'
# lines. The output is in base64, because a value may have any bytes.
lines=$(
    while [ $# -gt 0 ]; do
        if [ -e "$1" ]; then
            printf 'file %s\n' "$2"
            scan_ini "$3" 'title != "" { print "option " title; print "line " $0 }' "$1" || exit 1
        fi
        shift 3
    done
) || exit 1
printf %s "$lines" | base64
