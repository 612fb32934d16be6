# Sets and reads metadata of the files below the working directory: src/images/layers/file-metadata.ts.
# The input is a list of calls, each a list of strings: CALL PATH ARGUMENT…. The output is a list of results.
use 5.012;    # Implies strict without loading it.
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $AT_FDCWD = -100;
my $AT_SYMLINK_NOFOLLOW = 0x100;
my $EOPNOTSUPP = 95;
my $EPERM = 1;
my $XATTR_SIZE_MAX = 65536;

my ($mknodat, $lsetxattr, $llistxattr, $lgetxattr, $utimensat) =
  map { $_ + 0 } named_arguments(qw(mknodat lsetxattr llistxattr lgetxattr utimensat));

sub make_node {
  my ($path, $mode, $device, $uid, $gid) = @_;
  return unlink($path) && syscall($mknodat, $AT_FDCWD, $path, $mode + 0, $device + 0) == 0 && chown($uid, $gid, $path);
}

# As in containerd, an attribute that the file system or this type of file cannot have is left out.
sub set_attribute {
  my ($path, $name, $value) = @_;
  return syscall($lsetxattr, $path, $name, $value, length $value, 0) == 0 || $! == $EOPNOTSUPP || $! == $EPERM;
}

sub set_time {
  my ($path, @time) = @_;
  my $times = pack 'q4', @time, @time;
  return syscall($utimensat, $AT_FDCWD, $path, $times, $AT_SYMLINK_NOFOLLOW) == 0;
}

sub print_attributes {
  my ($path) = @_;
  my $buffer = "\0" x $XATTR_SIZE_MAX;
  my $size = syscall($llistxattr, $path, $buffer, $XATTR_SIZE_MAX);
  return 0 if $size < 0 && $! != $EOPNOTSUPP;

  my @attributes;
  for my $name ($size < 0 ? () : split /\0/, substr $buffer, 0, $size) {
    my $length = syscall($lgetxattr, $path, $name, $buffer, $XATTR_SIZE_MAX);
    return 0 if $length < 0;
    push @attributes, $name, substr $buffer, 0, $length;
  }
  return print pack 'N/a*', pack '(N/a*)*', @attributes;
}

my %calls = (
  attribute => \&set_attribute,
  attributes => \&print_attributes,
  mode => sub { chmod $_[1], $_[0] },
  node => \&make_node,
  time => \&set_time,
);

local $/ = undef;
for my $request (unpack '(N/a*)*', readline STDIN) {
  my ($call, $path, @arguments) = unpack '(N/a*)*', $request;
  $calls{$call}->("./$path", @arguments) or die "$path: failed to set or read its $call: $!\n";
}
