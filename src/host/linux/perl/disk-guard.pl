# Keeps a full disk from failing writes below the file systems of volumes. It alone ends overcommitment on a low disk, pauses volumes and
# resumes them: src/storage/local/README.md has the states. It runs whether or not an agent does, and ends when `volumes` is gone.
# Writes a line to descriptor 3 once it runs. Its arguments are NAME=VALUE:
#   volumes, replicas              the directories of their files
#   floor                          the free bytes that volumes leave
#   withhold, resume               free bytes: overcommitment ends below the first; a volume paused for it resumes at the second
#   cow_pause, cow_resume          the same for pausing copy-on-write files
#   space_program, cow_program     volume-space.pl, copy-on-write.pl
#   statfs, fallocate              the numbers of these system calls
# SIGUSR1 says that the disk is low, although it has more than `withhold`.
use strict;
use warnings;
use Errno qw(EBUSY EEXIST EINVAL);
use Fcntl qw(F_SETFD LOCK_EX LOCK_SH);
use File::Basename qw(basename dirname);
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);
require(__FILE__ =~ s{[^/]+$}{shared/devices.pl}r);
require(__FILE__ =~ s{[^/]+$}{shared/min-max.pl}r);
require(__FILE__ =~ s{[^/]+$}{shared/mounts.pl}r);

my $FIFREEZE = 0xC0045877;
my $FITHAW = 0xC0045878;

# An agent of 1.3.0 passes other values.
die "expected named arguments\n" unless grep { $_ eq '--' } @ARGV;
my @options = qw(volumes replicas floor withhold resume cow_pause cow_resume space_program cow_program statfs fallocate);
my %option;
@option{@options} = named_arguments(@options);
my $volumes = $option{volumes};
my ($held, $paused) = ("$volumes.held", "$volumes.paused");
# The next check comes before a writer at this rate, in bytes per second, can reach a threshold. One call can take all space, though.
my $write_rate = 2 << 30;
my ($interval_min, $interval_max) = (0.02, 0.1);
my $spare_min = 64 << 20;
# A page cache of up to this size is left to the kernel.
my $dirty_min = 16 << 20;
# How long a volume's lock may stay taken before it is paused, and before a paused one is thawed for the lock's holder.
my ($running_lock_seconds, $paused_lock_seconds) = (1, 5);
# An upgrade or a rollback may replace or remove the file.
my $space_program = do { local (@ARGV, $/) = $option{space_program}; <> } // die "$option{space_program}: $!\n";

# The block size, and all, the free and the available blocks. Empty if the path is gone.
sub blocks_of {
  my ($path) = @_;
  my $output = "\0" x 120;
  syscall($option{statfs} + 0, $path, $output) == 0 or return;
  return unpack('x8 Q4', $output);
}

sub free_bytes {
  my ($block, undef, undef, $available) = blocks_of($volumes) or return;
  return $available * $block;
}

sub names_in {
  opendir(my $directory, $_[0]) or return;
  return grep { !/^\./ } readdir $directory;
}

# The loop device of each volume with a file system, by the name of its file.
sub devices {
  my %devices;
  for my $device (grep { /^loop/ } names_in('/sys/block')) {
    open(my $backing, '<', "/sys/block/$device/loop/backing_file") or next;
    chomp(my $file = <$backing> // '');
    $devices{basename($file)} = "/dev/$device" if $file =~ /\.ext4$/ && dirname($file) eq $volumes;
  }
  return %devices;
}

sub has_tmpfs { -d $paused && (stat _)[0] != (stat dirname($paused))[0] }

# Puts the markers on a tmpfs, so that a pause needs no block of the disk. Takes over those that a guard of 1.3.0 has left on the disk.
sub mount_markers {
  open(my $lock, '<', $volumes) or return;
  flock($lock, LOCK_EX);
  return if has_tmpfs() || !chdir $paused;

  if (system('mount', '-t', 'tmpfs', '-o', 'size=1m,mode=700,nosuid,nodev,noexec', 'tmpfs', $paused) == 0) {
    # The working directory is now below the mount.
    mkdir("$paused/$_", 0700) && rmdir for names_in('.');
  }
  chdir '/';
}

sub is_overcommitted { -k "$held/$_[0]" }
sub is_paused { -d "$paused/$_[0]" }
sub stored_file { -e "$option{replicas}/$_[0]" ? "$option{replicas}/$_[0]" : "$volumes/$_[0]" }

# The mounts of volume-space.pl have no writers.
sub has_pods { scalar grep { dirname($_) ne $held } ext4_mount_points($_[0]) }

# A file that cannot be inspected counts as unsafe.
sub needs_free_space {
  my ($name) = @_;
  open(my $output, '-|', 'perl', @option{qw(cow_program statfs fallocate)}, 'inspect', stored_file($name)) or return 1;
  return (<$output> // '') ne 'none';
}

sub pause {
  my ($name, $device) = @_;
  my $handle = open_on($device, ext4_mount_points($device)) or return;
  mount_markers();
  my $is_new = mkdir "$paused/$name", 0700;
  # Without its marker, the volume would never be thawed.
  return unless is_paused($name);
  # If a capture or a trim has frozen it already, the guard takes that over.
  rmdir "$paused/$name" if !ioctl($handle, $FIFREEZE, 0) && $! != EBUSY && $is_new;
}

sub resume {
  my ($name, $device) = @_;
  my ($marker, @points) = ("$paused/$name", $device ? ext4_mount_points($device) : ());
  # A trim needs its freeze until it releases this lock.
  my $balloon;
  flock($balloon, LOCK_EX) if open($balloon, '<', "$held/$name");

  # A file system stays frozen after its last unmount, and only a mount can reach it.
  my $is_mounted_here = $device && !@points && system('mount', '-t', 'ext4', $device, $marker) == 0;
  my $handle = $device && open_on($device, @points, $marker);
  my $is_thawed = !$device || ($handle && (ioctl($handle, $FITHAW, 0) || $! == EINVAL));
  close $handle if $handle;
  system('umount', $marker) if $is_mounted_here;
  return $is_thawed && rmdir $marker;
}

# Undefined if it stays taken. Commands inherit the lock, so it outlasts this process if they do.
sub lock_within {
  my ($name, $seconds) = @_;
  open(my $lock, '<', "$volumes/$name") or return;
  fcntl($lock, F_SETFD, 0);

  local $SIG{ALRM} = sub { };
  alarm $seconds;
  my $is_locked = flock($lock, LOCK_EX);
  alarm 0;
  return $is_locked ? $lock : undef;
}

# Whether that command of volume-space.pl has succeeded.
sub space {
  my ($command, $name, $added_max, @flags) = @_;
  my @arguments = ("file=$volumes/$name", "held=$held/$name", "bytes=$spare_min", "fallocate=$option{fallocate}", "max=$added_max");
  # In the source tree, it finds the shared files by its path.
  my $text = qq(#line 1 "$option{space_program}"\n$space_program);
  return system('perl', '-e', $text, $command, @arguments, '--', @flags) == 0;
}

# Works without the lock, and while the volume is frozen. A node in a container may have a read-only /sys.
sub limit_writers {
  my ($name, $device, $bytes) = @_;
  my ($block, $blocks, $free) = blocks_of("$held/$name") or return;
  my $metadata_reserve = min(int($blocks / 50), 4096);
  open(my $setting, '>', '/sys/fs/ext4/' . basename($device) . '/reserved_clusters') or return;
  print $setting max($metadata_reserve, $free - int($bytes / $block));
  close $setting;
}

# Ends the overcommitment of a volume, which may be paused. `$count` volumes share what the disk has.
sub withhold {
  my ($name, $device, $free, $count) = @_;
  my $above_floor = max(0, $free - $option{floor}) / $count;
  limit_writers($name, $device, min($free / 4, max($spare_min, $above_floor / 2)));

  # To end a pause, it may go below the floor.
  my $added_max = int(is_paused($name) ? max($above_floor, $free / 2 / $count) : $above_floor);
  my $lock = lock_within($name, is_paused($name) ? $paused_lock_seconds : $running_lock_seconds);
  if (is_paused($name)) {
    my $is_safe = space('prepare', $name, $added_max, $lock ? 'locked' : ()) || free_bytes() >= $option{resume};
    return pause($name, $device) unless $is_safe;
    return unless resume($name, $device) && $lock;
  }

  space('withhold', $name, $added_max) if $lock;
  pause($name, $device) if is_overcommitted($name) && free_bytes() < $option{withhold};
}

# One step of a volume through its states.
sub update {
  my ($name, $device, $free, $count) = @_;
  return is_paused($name) && resume($name, $device) unless $device && has_pods($device);

  withhold($name, $device, $free, $count) if $count && is_overcommitted($name) && !is_paused($name);
  my $is_inspected = $free < $option{ is_paused($name) ? 'cow_resume' : 'cow_pause' };
  if ($is_inspected && needs_free_space($name)) { pause($name, $device) }
  elsif (is_paused($name) && !is_overcommitted($name)) { resume($name, $device) }
  elsif (is_paused($name)) { withhold($name, $device, free_bytes(), max(1, $count)) }

  # The next step waits for this process.
  sleep 1 if $is_inspected || is_paused($name) || is_overcommitted($name);
}

# The bytes in the page cache that have no blocks in the volume yet. If the counter is unreadable, that may be the whole volume.
sub dirty_bytes {
  my ($name) = @_;
  my ($block, $blocks) = blocks_of("$held/$name") or return 0;
  return (eval { delayed_blocks("$held/$name") } // $blocks) * $block;
}

# On a full disk, `withhold` saves the page cache only if twice its size is allocated and free. So a cache that approaches that is
# written back now, while the disk has room.
sub limit_page_cache {
  my ($name) = @_;
  open(my $balloon, '<', "$held/$name") or return;
  # `release` waits for this lock, since its unmount would fail.
  flock($balloon, LOCK_SH);
  my $device = device_of("$held/$name");
  return unless has_pods("/dev/$device");

  # The free blocks exclude those that the page cache needs.
  my ($block, undef, $free) = blocks_of("$held/$name") or return;
  my $spare = (stat stored_file($name))[12] * 512 - (device_bytes($device) - $free * $block);
  # The kernel logs a failed writeback, and reports it to the writer's fsync. What is still cached is tried again in a second.
  system('sync', '--file-system', "$held/$name") if dirty_bytes($name) > $spare / 2;
}

# Runs one task of a volume in a child process, since freezing or flushing it may take long.
sub start_child {
  my ($children, $name, $task) = @_;
  return if $children->{$name};
  my $child = fork // return;
  if ($child == 0) {
    $task->();
    exit 0;
  }
  $children->{$name} = $child;
}

sub reap {
  my ($children, $no_hang) = ($_[0], 1);
  delete @$children{grep { waitpid($children->{$_}, $no_hang) != 0 } keys %$children};
}

my $is_signalled = 0;
$SIG{USR1} = sub { $is_signalled = 1 };
open(my $ready, '>&=', 3) or die "descriptor 3: $!\n";
my $is_ready = mkdir($paused, 0700) || $! == EEXIST;
my $why = "$paused: $!\n";
mount_markers() if names_in($paused);
syswrite($ready, $is_ready ? "ready\n" : $why);
close $ready;
exit 1 unless $is_ready;

my (%updates, %flushes);
my $cache_checked_at = 0;
my $threshold = max($option{cow_pause}, $option{withhold});
while (defined(my $free = free_bytes())) {
  reap($_) for \%updates, \%flushes;
  my $is_low = $is_signalled || $free < $option{withhold};
  $is_signalled = 0;
  my @overcommitted = $is_low ? grep { is_overcommitted($_) } names_in($held) : ();
  my @names = (names_in($paused), @overcommitted);
  # The mount would keep the disk from being unmounted.
  system('umount', '--lazy', $paused) if !@names && !%updates && has_tmpfs();
  my %devices = $free < $option{cow_pause} || @names ? devices() : ();
  for my $name (@names, $free < $option{cow_pause} ? keys %devices : ()) {
    start_child(\%updates, $name, sub { update($name, $devices{$name}, $free, scalar @overcommitted) });
  }

  if (!$is_low && $cache_checked_at != time) {
    $cache_checked_at = time;
    for my $name (grep { is_overcommitted($_) && dirty_bytes($_) > $dirty_min } names_in($held)) {
      start_child(\%flushes, $name, sub { limit_page_cache($name) });
    }
  }

  my $interval = $free < $threshold ? $interval_max : ($free - $threshold) / $write_rate;
  select(undef, undef, undef, max($interval_min, min($interval_max, $interval)));
}
