# The system calls of a capture. `freeze` and `trace` undo their work when stdin ends, so also when their parent is killed.
#   data FILE                   prints "START END" for each range of FILE that is not a hole
#   freeze FILE DEVICE PAUSED   locks FILE and prints "locked". Then it responds to each line: "sync" flushes the file system on DEVICE,
#                               "freeze" freezes it, and "thaw" ends the freeze. PAUSED is the marker of disk-guard.pl
#   thaw FILE DEVICE PAUSED     ends a freeze that a killed `freeze` has left
#   trace NAME                  creates the trace instance kontiki-NAME, and prints its path
use strict;
use warnings;
use Errno qw(ENXIO);
use Fcntl qw(:DEFAULT :flock);
require(__FILE__ =~ s{[^/]+$}{shared/extents.pl}r);
require(__FILE__ =~ s{[^/]+$}{shared/mounts.pl}r);

my $FIFREEZE = 0xC0045877;
my $FITHAW = 0xC0045878;

$| = 1;
# The signals that end the parent must not interrupt the cleanup.
$SIG{$_} = 'IGNORE' for qw(PIPE HUP INT TERM);
# A parent that sends no heartbeat for this many seconds hangs, and the volume is thawed.
my $silence = 10;
my $lock_timeout = 120;

sub data {
  my ($file) = @_;
  open(my $handle, '<', $file) or die "$file: $!\n";
  each_data_range($handle, sub { printf "%d %d\n", @_ });
  $! == ENXIO or die "$file: $!\n";
}

# The next line that is not empty. Empty at the end of the input, or after TIMEOUT seconds without any.
sub command {
  my ($timeout) = @_;
  my $line = '';
  while (select(my $stdin = "\1", undef, undef, $timeout) > 0 && sysread(STDIN, my $byte, 1)) {
    return $line if $byte eq "\n" && $line ne '';
    $line .= $byte if $byte ne "\n";
  }
  return '';
}

sub lock_file {
  my ($file) = @_;
  open(my $lock, '<', $file) or die "$file: $!\n";
  local $SIG{ALRM} = sub { die "another operation has locked it\n" };
  alarm $lock_timeout;
  flock($lock, LOCK_EX) or die "lock: $!\n";
  alarm 0;
  return $lock;
}

# The device may have been given to another volume.
sub open_volume {
  my ($file, $device) = @_;
  my $mount = open_on($device, ext4_mount_points($device)) or die "it was unmounted\n";
  open(my $backing, '<', ($device =~ s{^/dev}{/sys/block}r) . '/loop/backing_file') or die "$device: $!\n";
  <$backing> eq "$file\n" or die "it was unmounted\n";
  return $mount;
}

# A trim of volume-space.pl needs its freeze until it releases the lock of the volume's hidden file.
sub thaw_between_trims {
  my ($file, $device, $paused) = @_;
  my $held;
  flock($held, LOCK_EX) if open($held, '<', $file =~ s{(/[^/]+)$}{.held$1}r);
  ioctl(open_volume($file, $device), $FITHAW, 0) unless -d $paused;
}

sub thaw {
  my ($file, $device, $paused) = @_;
  # The lock's holder may be waiting for this thaw. A capture that is still alive notices it, and starts over.
  thaw_between_trims($file, $device, $paused);
  # The kernel completes a freeze even if its caller was killed.
  my $lock = lock_file($file);
  ioctl(open_volume($file, $device), $FITHAW, 0) unless -d $paused;
}

sub freeze {
  my ($file, $device, $paused) = @_;
  my $lock = lock_file($file);
  my $mount = open_volume($file, $device);
  print "locked\n";

  my $command;
  while (($command = command($lock_timeout)) eq 'sync') {
    # It only shortens the freeze. A volume that errors have turned read-only is still worth a backup.
    system('sync', '--file-system', "/proc/$$/fd/" . fileno($mount));
    print "synced\n";
  }
  return if $command ne 'freeze';

  ioctl($mount, $FIFREEZE, 0) or die "its file system cannot be frozen: $!\n";
  print "frozen\n";
  $command = command($silence);

  die "its writes are paused, because the disk is nearly full\n" if -d $paused;
  ioctl($mount, $FITHAW, 0) or die "another program has thawed it: $!\n";
  $command eq 'thaw' or die "the freeze timed out\n";
  print "thawed\n";
}

# Not every host mounts tracefs. A detached mount stays usable as the working directory, and leaves nothing behind.
sub enter_tracefs {
  my ($name) = @_;
  return if chdir '/sys/kernel/tracing/instances';
  my $point = "/run/$name";
  mkdir $point, 0700 or die "$point: $!\n";
  my $is_mounted = system('mount', '-t', 'tracefs', 'tracefs', $point) == 0;
  my $is_entered = $is_mounted && chdir "$point/instances";
  system('umount', '--lazy', $point) if $is_mounted;
  rmdir $point;
  $is_entered or die "tracefs is not available\n";
}

sub trace {
  my $name = "kontiki-$_[0]";
  enter_tracefs($name);

  # Removes the instances of killed captures. The kernel refuses that while one of their files is open.
  open(my $lock, '<', '.') or die "trace instances: $!\n";
  flock($lock, LOCK_EX) or die "lock: $!\n";
  opendir(my $instances, '.') or die "trace instances: $!\n";
  rmdir for grep { /^kontiki-[-0-9a-f]{36}$/ } readdir $instances;
  mkdir $name or die "cannot create a trace instance: $!\n";
  my $is_open = open(my $buffer, '>', "$name/free_buffer");
  close $lock;

  if ($is_open) {
    print "/proc/$$/cwd/$name\n";
    command(undef);
    close $buffer;
  }
  # A killed parent may close its files after the pipe.
  for (1 .. 20) {
    last if rmdir $name;
    select(undef, undef, undef, 0.05);
  }
  $is_open or die "the kernel denies tracing\n";
}

my ($action, @arguments) = @ARGV;
my %actions = (data => \&data, freeze => \&freeze, thaw => \&thaw, trace => \&trace);
$actions{$action}->(@arguments);
