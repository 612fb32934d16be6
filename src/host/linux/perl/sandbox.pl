# Runs commands as an unprivileged user, in their own namespaces, with a tmpfs as their root (src/cluster/gitops/linux/sandbox.ts).
# Standard input has the bind mounts, the files and the commands. Each field follows a line with its length, and each list a field with
# its count. Exits with the status of the first command that fails. No module can be loaded once the root has changed.
use strict;
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $CLONE_NEWIPC = 0x8000000;
my $CLONE_NEWNET = 0x40000000;
my $CLONE_NEWNS = 0x20000;
my $CLONE_NEWPID = 0x20000000;
my $CLONE_NEWUSER = 0x10000000;
my $MNT_DETACH = 2;
my $MS_BIND = 0x1000;
my $MS_NODEV = 4;
my $MS_NOSUID = 2;
my $MS_PRIVATE = 0x40000;
my $MS_REC = 0x4000;
my $PR_SET_NO_NEW_PRIVS = 38;
my $PR_SET_PDEATHSIG = 1;
my $RLIMIT_DATA = 2;
my $SIGKILL = 9;

my ($unshare, $mount, $umount2, $pivot_root, $prctl, $prlimit64, $setgroups, $sandbox_user, $has_network, $memory_bytes, $files_bytes) =
  map { $_ + 0 } named_arguments(qw(unshare mount umount2 pivot_root prctl prlimit64 setgroups user has_network memory_bytes files_bytes));
my $uid = $>;
my $gid = $) + 0;
my $is_root = $uid == 0;

sub call {
  my ($name, $number, @arguments) = @_;
  syscall($number, @arguments) == 0 or die "cannot set up the sandbox: $name: $!\n";
}

sub read_field {
  my $length = <STDIN> // exit 1;
  read(STDIN, my $text, $length) == $length or exit 1;
  return $text;
}

sub read_list {
  return map { read_field() } 1 .. read_field();
}

sub write_file {
  my ($path, $content) = @_;
  open(my $file, '>', $path) or die "$path: $!\n";
  print $file $content;
  close($file) or die "$path: $!\n";
}

sub make_parents {
  my ($path) = @_;
  mkdir(substr($path, 0, pos($path))) while $path =~ m{/}g;
}

sub die_with_parent {
  call('prctl', $prctl, $PR_SET_PDEATHSIG, $SIGKILL, 0, 0, 0);
}

# The status of the last child, as a shell reports it.
sub exit_status {
  my ($name) = @_;
  die "cannot run $name: $!\n" if $? == -1;

  my $signal = $? & 127;
  return $signal ? 128 + $signal : $? >> 8;
}

sub create_namespaces {
  my $flags = $CLONE_NEWNS | $CLONE_NEWPID | $CLONE_NEWIPC;
  $flags |= $CLONE_NEWNET if !$has_network;
  $flags |= $CLONE_NEWUSER if !$is_root;
  call('unshare', $unshare, $flags);
  return if $is_root;

  write_file('/proc/self/setgroups', 'deny');
  write_file('/proc/self/uid_map', "$uid $uid 1");
  write_file('/proc/self/gid_map', "$gid $gid 1");
}

sub change_root {
  my %sources = @_;
  # Every host has /proc, and nothing in it is needed from here on.
  my $root = '/proc';
  call('make the mounts private', $mount, 0, '/', 0, $MS_PRIVATE | $MS_REC, 0);
  call('mount', $mount, 'tmpfs', $root, 'tmpfs', $MS_NOSUID | $MS_NODEV, "size=$files_bytes,mode=1777");

  for my $path (sort keys %sources) {
    my $target = "$root$path";
    make_parents($target);
    if (-d $sources{$path}) { mkdir($target) }
    else { write_file($target, '') }
    call("mount $path", $mount, $sources{$path}, $target, 0, $MS_BIND | $MS_REC, 0);
  }

  chdir($root) or die "$root: $!\n";
  call('pivot_root', $pivot_root, '.', '.');
  # A copy of the node's mounts would keep its volumes busy.
  call('umount', $umount2, '.', $MNT_DETACH);
  chdir('/') or die "/: $!\n";
}

sub become_sandbox_user {
  call('setgroups', $setgroups, 0, 0);
  $( = $) = $sandbox_user;
  ($<, $>) = ($sandbox_user, $sandbox_user);
  die "setuid: $!\n" if $< == 0 || $> == 0;
}

sub is_readable {
  my ($handle) = @_;
  vec(my $readable = '', fileno($handle), 1) = 1;
  return select($readable, undef, undef, 0) > 0;
}

sub write_input_files {
  my %files = read_list();
  for my $path (keys %files) {
    make_parents($path);
    write_file($path, delete $files{$path});
  }
}

die_with_parent();
umask 022;
write_file('/proc/self/oom_score_adj', 1000);
create_namespaces();

# Only a child enters the new PID namespace. When it ends, the kernel kills all others there.
pipe(my $parent_gone, my $parent_alive) or die "pipe: $!\n";
my $child = fork() // die "fork: $!\n";
if ($child) {
  waitpid($child, 0);
  exit exit_status('the sandbox');
}
close($parent_alive);

change_root(read_list());
become_sandbox_user() if $is_root;

# A fork and a change of user both clear this setting.
die_with_parent();
# A parent that was killed before that call sends no signal, and the commands would run without a time limit.
exit 1 if is_readable($parent_gone);
call('no_new_privs', $prctl, $PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);

mkdir('/tmp');
write_input_files();

my @commands = map { [read_list()] } 1 .. read_field();
call('prlimit', $prlimit64, 0, $RLIMIT_DATA, pack('QQ', $memory_bytes, $memory_bytes), 0);
for my $command (@commands) {
  system { $command->[0] } @$command;
  exit exit_status($command->[0]) if $?;
}
