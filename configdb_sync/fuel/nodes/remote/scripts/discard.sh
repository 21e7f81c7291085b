# Remove the staging directory of a failed write.
# Arguments: its parent directory, its name, Hiera directory, relative path of the file.
base=$3 path=$3/$4
cd -P -- "$1" || finish gone
rm -rf -- "./$2"
prune
finish gone
