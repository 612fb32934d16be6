use 5.012;    # Implies strict without loading it.

# The values of these arguments, which are NAME=VALUE up to `--`. What follows that stays in @ARGV.
sub named_arguments {
  # An agent of 1.3.0 runs on while apt replaces its files. It passes the values alone, in this order.
  return splice @ARGV, 0, @_ if @ARGV && $ARGV[0] !~ /\A\w+=/;

  my %given;
  while ((my $word = shift(@ARGV) // '--') ne '--') {
    my ($name, $value) = split /=/, $word, 2;
    $given{$name} = $value;
  }
  return map { $given{$_} // die "missing argument $_\n" } @_;
}

1;
