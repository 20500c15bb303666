# Java ignores TMPDIR. The option is in the environment because the test counts the command lines that name it.
export JDK_JAVA_OPTIONS="'-Djava.io.tmpdir=$TMPDIR'"
exec java -cp 'target/test-classes:dist/*' example.Owner "$@"
