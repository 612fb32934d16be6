# Creates a user namespace and others that belong to it, and binds each to a file.
#   perl user-namespace.pl NAME=VALUE… -- [KIND FILE]…
# `hostname` may be empty. A child creates the namespaces. Its parent still has the host's IDs, so it may write the ID maps.
use strict;
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $MS_BIND = 0x1000;

my ($unshare, $mount, $sethostname, $flags, $first_id, $id_count, $hostname) =
  named_arguments(qw(unshare mount sethostname flags first_id id_count hostname));
$_ += 0 for $unshare, $mount, $sethostname, $flags;
my @files = @ARGV;

sub notify { syswrite($_[0], '.') }

# If the other process has ended instead, it has printed why.
sub wait_for { sysread($_[0], my $byte, 1) or exit 1 }

sub hold_namespaces {
  my ($from_parent, $to_parent) = @_;
  syscall($unshare, $flags) == 0 or die "unshare: $!\n";
  notify($to_parent);

  wait_for($from_parent);
  $hostname eq '' or syscall($sethostname, $hostname, length $hostname) == 0 or die "sethostname: $!\n";
  notify($to_parent);

  # The parent closes the pipe when it has bound the namespaces.
  sysread($from_parent, my $byte, 1);
}

pipe(my $from_child, my $to_parent) or die "pipe: $!\n";
pipe(my $from_parent, my $to_child) or die "pipe: $!\n";
my $child = fork() // die "fork: $!\n";
if (!$child) {
  close($_) for $from_child, $to_child;
  hold_namespaces($from_parent, $to_parent);
  exit 0;
}
close($_) for $from_parent, $to_parent;

wait_for($from_child);
for my $name (qw(uid_map gid_map)) {
  open(my $map, '>', "/proc/$child/$name") or die "$name: $!\n";
  syswrite($map, "0 $first_id $id_count\n") or die "$name: $!\n";
  close($map);
}
notify($to_child);

wait_for($from_child);
while (my ($kind, $file) = splice @files, 0, 2) {
  my $source = "/proc/$child/ns/$kind";
  my $none = '';
  syscall($mount, $source, $file, $none, $MS_BIND, 0) == 0 or die "mount $file: $!\n";
}

close($to_child);
waitpid($child, 0);
