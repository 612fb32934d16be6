# Mounts each source on its target with the ID mapping of a user namespace.
#   perl idmapped-mount.pl open_tree=… mount_setattr=… move_mount=… namespace_file=… is_recursive=… -- [SOURCE TARGET]…
use strict;
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $AT_EMPTY_PATH = 0x1000;
my $AT_FDCWD = -100;
my $AT_RECURSIVE = 0x8000;
my $MOUNT_ATTR_IDMAP = 0x100000;
my $MOVE_MOUNT_F_EMPTY_PATH = 4;
my $OPEN_TREE_CLONE = 1;
my $O_CLOEXEC = 0x80000;

my ($open_tree, $mount_setattr, $move_mount, $namespace_file, $is_recursive) =
  named_arguments(qw(open_tree mount_setattr move_mount namespace_file is_recursive));
$_ += 0 for $open_tree, $mount_setattr, $move_mount;
my @pairs = @ARGV;

open(my $namespace, '<', $namespace_file) or die "$namespace_file: $!\n";
my $attributes = pack 'Q4', $MOUNT_ATTR_IDMAP, 0, 0, fileno $namespace;
my $flags = $OPEN_TREE_CLONE | $O_CLOEXEC | ($is_recursive ? $AT_RECURSIVE : 0);
my $none = '';

while (my ($source, $target) = splice @pairs, 0, 2) {
  my $tree = syscall($open_tree, $AT_FDCWD, $source, $flags);
  die "open_tree $source: $!\n" if $tree < 0;

  syscall($mount_setattr, $tree, $none, $AT_EMPTY_PATH, $attributes, length $attributes) == 0 or die "mount_setattr $source: $!\n";
  syscall($move_mount, $tree, $none, $AT_FDCWD, $target, $MOVE_MOUNT_F_EMPTY_PATH) == 0 or die "move_mount $target: $!\n";
}
