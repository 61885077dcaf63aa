# Options that need the interpreter's extensions.
#### find -execdir runs in the directory of each file
mkdir -p d/e; touch d/a d/e/b
find d -type f -execdir sh -c 'echo "$(basename "$PWD") $1"; touch "$1.seen"' sh {} \; -name a | sort
find d/ -maxdepth 0 -execdir echo {} \;
find . -maxdepth 0 -execdir echo {} \;
#### find -execdir with a plus collects the files of a directory
mkdir -p d/e d/f; touch d/f/a d/f/b d/e/c
find d -type f -execdir sh -c 'echo $#' sh {} + | sort
find "$PWD/d/" ! -name a -execdir chmod g+w {} +
find d -execdir false {} +; echo $?
find d -execdir false {} \; ; echo $?
mkdir -p x/y/z; find x -depth -execdir rmdir {} +
#### chown --from
touch f; chown --from=54321 54322 f; echo $?; chown --from=:54321 54322 f; find . -uid 54322
#### grep with Perl's expressions
printf 'port = 80\nName: x1\n' >f
grep -oP 'port\s*=\s*\K\d+' f; grep -iP '^name(?=:)' f; grep -cxP 'port' f; grep -P -w 'x\d' f
#### xargs reads a file
echo a b >f; xargs -a f echo; xargs -a f -n 1 echo; xargs -a missing echo; echo $?
