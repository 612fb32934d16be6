# Runs crun from a read-only mount and with a null device of its own, and hides cgroup v2 from it on hybrid hosts.
# src/agent/runtime/crun.ts says why.
#   perl crun-wrapper.pl UNSHARE MOUNT UMOUNT2 OPEN_TREE MOUNT_SETATTR FSOPEN FSCONFIG FSMOUNT MKNODAT CRUN IS-HYBRID ARGUMENT…
use 5.012;    # Implies strict without loading it: this runs for every container.

my $AT_EMPTY_PATH = 0x1000;
my $AT_FDCWD = -100;
my $CLONE_NEWNS = 0x20000;
my $FSCONFIG_CMD_CREATE = 6;
my $FSMOUNT_CLOEXEC = 1;
my $FSOPEN_CLOEXEC = 1;
my $MOUNT_ATTR_RDONLY = 1;
my $MS_PRIVATE = 0x40000;
my $NULL_DEVICE = 0x103;
my $OPEN_TREE_CLONE = 1;
my $O_CLOEXEC = 0x80000;
my $S_IFCHR = 0x2000;

my ($unshare, $mount, $umount2, $open_tree, $mount_setattr) = map { $_ + 0 } splice @ARGV, 0, 5;
my ($fsopen, $fsconfig, $fsmount, $mknodat) = map { $_ + 0 } splice @ARGV, 0, 4;
my ($crun, $is_hybrid, @arguments) = @ARGV;
my $none = '';
my $tmpfs = 'tmpfs';

sub is_null {
  my ($stream) = @_;
  return -c $stream && (stat _)[6] == $NULL_DEVICE;
}

# Returns the path of a null device on a tmpfs that is mounted nowhere, or nothing if this host cannot create one.
sub create_null {
  my $context = syscall($fsopen, $tmpfs, $FSOPEN_CLOEXEC);
  return if $context < 0 || syscall($fsconfig, $context, $FSCONFIG_CMD_CREATE, 0, 0, 0) != 0;

  my $root = syscall($fsmount, $context, $FSMOUNT_CLOEXEC, 0);
  my $path = "/proc/self/fd/$root/dev/null";
  return if $root < 0 || !mkdir "/proc/self/fd/$root/dev";
  return if syscall($mknodat, $AT_FDCWD, $path, $S_IFCHR, $NULL_DEVICE) != 0;

  chmod 0666, $path or die "$path: $!\n";
  return $path;
}

sub replace_null_streams {
  my @streams = grep { is_null($_) } \*STDIN, \*STDOUT, \*STDERR or return;
  if (my $null = !$ENV{KONTIKI_NO_NULL} && create_null()) {
    open($_, '+<', $null) or die "$null: $!\n" for @streams;
    return;
  }

  if (is_null(\*STDIN)) {
    pipe(my $empty, my $writer) or die "pipe: $!\n";
    open(STDIN, '<&', $empty) or die "dup: $!\n";
  }
  # Only a container with a terminal has a null output, until crun replaces it. Its standard error is a pipe to conmon.
  die "standard error is the host's /dev/null\n" if is_null(\*STDERR);
  open(STDOUT, '>&', \*STDERR) or die "dup: $!\n" if is_null(\*STDOUT);
}

if (grep { /\A(?:create|run|exec)\z/ } @arguments) {
  replace_null_streams();
  # In a user namespace, crun cannot give the pipes to the container's user. Only their holders can reach them, through /proc.
  chmod 0666, grep { -p } \*STDIN, \*STDOUT, \*STDERR;
}

if ($is_hybrid) {
  my $cgroups = '/sys/fs/cgroup';
  my $unified = "$cgroups/unified";

  syscall($unshare, $CLONE_NEWNS) == 0
    and syscall($mount, $none, $cgroups, $none, $MS_PRIVATE, 0) == 0
    and syscall($umount2, $unified, 0) == 0
    and syscall($mount, $tmpfs, $unified, $tmpfs, 0, 0) == 0
    or die "$unified: $!\n";
}

# Where the kernel lacks these calls, crun protects its binary itself.
my $read_only = pack 'Q4', $MOUNT_ATTR_RDONLY, 0, 0, 0;
my $copy = syscall($open_tree, $AT_FDCWD, $crun, $OPEN_TREE_CLONE | $O_CLOEXEC);
if ($copy >= 0 && syscall($mount_setattr, $copy, $none, $AT_EMPTY_PATH, $read_only, length $read_only) == 0) {
  $ENV{_LIBCONTAINER_CLONED_BINARY} = 1;
  $crun = "/proc/self/fd/$copy";
}

exec {$crun} 'crun', @arguments or die "$crun: $!\n";
