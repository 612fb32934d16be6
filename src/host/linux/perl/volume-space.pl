# Controls how much of a volume is allocated on the node's disk. FILE holds the volume's ext4 and may be sparse. Run it under FILE's
# lock. src/storage/local/README.md has the states.
#   volume-space.pl COMMAND file=FILE held=HELD bytes=BYTES fallocate=…, followed by:
#   mount       options=… target=…            mounts it with BYTES free
#   lend        max=MAX low=LOW [-- trim]     makes BYTES free, all of them allocated, adding at most MAX, however much is written meanwhile
#   overcommit  max=MAX low=LOW [-- trim]     makes everything free, and allocates BYTES of it, adding at most MAX
#   withhold    max=MAX                       ends overcommitment with the space that FILE has and at most MAX more; BYTES free if that suffices
#   prepare     max=MAX [-- locked]           while frozen, also without the lock: allocates its files. Fails if `withhold` would
#   release                                   once unused; its files and BYTES stay allocated for the next mount
# `trim` first erases the data of deleted files. Nothing is overcommitted or trimmed with less than LOW bytes free on the disk.
#
# All unallocated blocks belong to HELD, a balloon file in the volume, so the kernel gives them to no writer. Whatever fills the disk
# and whichever process dies, writers get ENOSPC and no write fails below the file system. HELD is unlinked, and its own mount keeps it
# alive. After a crash it is gone with all mounts, and is recreated before any write.
#
# The exception is an overcommitted volume, which disk-guard.pl watches. HELD's sticky bit marks it, and so ends with the mount.
use strict;
use warnings;
use Errno qw(EBUSY ENOSPC EOPNOTSUPP);
use Fcntl qw(:DEFAULT :flock S_IRUSR S_ISVTX S_IWUSR);
use File::Basename qw(basename dirname);
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);
require(__FILE__ =~ s{[^/]+$}{shared/devices.pl}r);
require(__FILE__ =~ s{[^/]+$}{shared/extents.pl}r);
require(__FILE__ =~ s{[^/]+$}{shared/min-max.pl}r);
require(__FILE__ =~ s{[^/]+$}{shared/mounts.pl}r);

my $FALLOC_FL_KEEP_SIZE = 1;
my $FALLOC_FL_PUNCH_HOLE = 2;
my $FIEMAP_EXTENT_UNWRITTEN = 0x800;
my $FIFREEZE = 0xC0045877;
my $FITHAW = 0xC0045878;
my $FMR_OF_SPECIAL_OWNER = 0x10;
my $FMR_OWN_FREE = 1;
my $FS_IOC_GETFSMAP = 0xC0C0583B;

my %arguments_of = (
  mount => [qw(options target)], lend => [qw(max low)], overcommit => [qw(max low)], withhold => ['max'], prepare => ['max'], release => [],
);
my $command = shift;
my $more_names = $arguments_of{$command} or die "unknown command $command\n";
my ($file, $held, $bytes, $fallocate, @more) = named_arguments(qw(file held bytes fallocate), @$more_names);
my ($options, $target) = $command eq 'mount' ? @more : ();
# 1.3.0 passes no LOW, so its `trim` lands there, and its `withhold` has no MAX.
my ($max_added, $low) = map { /^\d+$/ ? $_ : 0 } @more, 0, 0;
my %flags = map { $_ => 1 } @more, @ARGV;
my $block = 4096;
my $gibibyte = 1 << 30;
# The error of computing FILE's allocated free space from totals, which include the disk's own metadata.
my $tolerance = 16 << 20;
# With less free space, another program is taking whatever the disk gets.
my $full_bytes = 64 << 20;
# A trim pauses writes for this long at a time, after the flush.
my $freeze_seconds = 0.1;
# Where the volume is briefly mounted, to create HELD.
my $root = "$held.fs";
my $paused = dirname($file) . '.paused/' . basename($file);

sub run { system(@_) == 0 or exit 1 }

sub allocated { (stat $_[0])[12] * 512 }

sub allocate {
  my ($to, $mode, $at, $length) = @_;
  return $length <= 0 || syscall($fallocate, fileno($to), $mode + 0, $at + 0, $length + 0) == 0;
}

# Allocates a range of FILE. False when the disk is full. Allocates in pieces: btrfs frees an extent only as a whole, and XFS requires
# free space for the whole request, even where it is already allocated. For a replicated volume, sparse-files.ts does that on each node.
sub reserve {
  my ($image, $at, $length) = @_;
  my $piece = (stat $image)[0] == (stat dirname($file))[0] ? 16 << 20 : $length;
  for (my $end = $at + $length; $at < $end; $at += $piece) {
    allocate($image, $FALLOC_FL_KEEP_SIZE, $at, $end - $at < $piece ? $end - $at : $piece) or return 0;
  }
  return 1;
}

# [offset in the file, offset in its file system, length, flags] of each extent between two bytes of a file.
sub extents {
  my ($of, $from, $to) = @_;
  my @found;
  while ($from < $to) {
    my $extents = first_extents($of, $from, $to) or die "extents: $!\n";
    last if !@$extents;
    for (@$extents) {
      my ($logical, $physical, $length, $flags) = @$_;
      my $before = $logical < $from ? $from - $logical : 0;
      $length = $to - $logical if $logical + $length > $to;
      push @found, [$logical + $before, $physical + $before, $length - $before, $flags];
      $from = $logical + $length;
    }
  }
  return @found;
}

# Mount points of the volume, besides its own.
sub mounts {
  my $number = number_of((stat $held)[0]);
  my @points = mount_points(qr/^\d+ \d+ $number /);
  return ((grep { $_ eq $held } @points) > 0, grep { $_ ne $held && $_ ne $root } @points);
}

# Of the file system at a path: the bytes that writers can get, the free bytes, the block size, and the type.
sub space_of {
  open(my $output, '-|', 'stat', '-f', '-c', '%a %f %S %T', $_[0]) or die "stat: $!\n";
  my ($available, $free, $size, $type) = split ' ', <$output>;
  return ($available * $size, $free * $size, $size, $type);
}

sub free_bytes { (space_of($held))[0] }
sub disk_free { (space_of(dirname($file)))[1] }

# FILE is larger while an expansion is pending.
sub volume_bytes { device_bytes(device_of($held)) }

# The bytes that ext4 keeps for its own metadata, by default.
sub metadata_reserve {
  my ($block_bytes) = @_;
  return min(int(volume_bytes() / $block_bytes / 50), 4096) * $block_bytes;
}

# The free bytes, without the limit that the agent sets on an overcommitted volume.
sub unlimited_free {
  my (undef, $free, $block_bytes) = space_of($held);
  return $free - metadata_reserve($block_bytes);
}

# The allocated bytes among the free ones. Negative if files have blocks that are not allocated.
sub spare_bytes { allocated($_[0]) - (volume_bytes() - unlimited_free()) }

sub mark_overcommitted { chmod(S_IRUSR | S_IWUSR | ($_[1] ? S_ISVTX : 0), $_[0]) or die "$held: $!\n" }

# Allocates space on the disk before releasing it to the volume. False when the disk is full.
sub give {
  my ($image, $balloon, $more) = @_;
  my $size = -s $balloon;
  my $after = $size > $more ? $size - $more : 0;
  for (reverse extents($balloon, $after, $size)) {
    my ($logical, $physical, $length) = @$_;
    reserve($image, $physical, $length) or return 0;
    truncate($balloon, $logical) or die "truncate: $!\n";
  }
  # A hole in HELD has no extent.
  truncate($balloon, $after) or die "truncate: $!\n";
  return 1;
}

sub take {
  my ($image, $balloon, $less) = @_;
  # With concurrent writers it may get only a part.
  allocate($balloon, 0, -s $balloon, $less);
  # The whole file: an earlier attempt may have been interrupted before this step.
  return_to_disk($image, extents($balloon, 0, -s $balloon));
}

sub return_to_disk {
  my ($image, @extents) = @_;
  allocate($image, $FALLOC_FL_KEEP_SIZE | $FALLOC_FL_PUNCH_HOLE, $_->[1], $_->[2]) or die "punch: $!\n" for @extents;
}

# A range is [offset in the volume, length].
sub ranges_of { map { [@$_[1, 2]] } extents($_[0], 0, -s $_[0]) }

# The ranges of the volume that lie in none of these.
sub outside {
  my ($at, @found) = (0);
  for (sort { $a->[0] <=> $b->[0] } @_, [volume_bytes(), 0]) {
    push @found, [$at, $_->[0] - $at] if $_->[0] > $at;
    $at = max($at, $_->[0] + $_->[1]);
  }
  return @found;
}

sub pieces {
  my ($size, @found) = shift;
  for (@_) {
    for (my ($at, $end) = ($_->[0], $_->[0] + $_->[1]); $at < $end; $at += $size) { push @found, [$at, min($size, $end - $at)] }
  }
  return @found;
}

# The ranges that the disk has allocated. None if it does not tell, as for a replicated volume or on a tmpfs.
sub stored_ranges {
  my ($image, @found) = @_;
  for my $piece (pieces($gibibyte, [0, volume_bytes()])) {
    my @extents = eval { extents($image, $piece->[0], $piece->[0] + $piece->[1]) };
    if ($@) { $! == EOPNOTSUPP ? return : die $@ }
    # A file may have millions, most of them adjacent.
    for (@extents) {
      if (@found && $found[-1][0] + $found[-1][1] == $_->[0]) { $found[-1][1] += $_->[2] }
      else { push @found, [@$_[0, 2]] }
    }
  }
  return @found;
}

# Allocates ranges on a full disk, at the expense of allocated ranges that nothing uses. Another program may take whatever the disk gets,
# so it gets little at a time. False when they are used up.
sub exchange {
  my ($image, $unused, @wanted) = @_;
  for (pieces(1 << 20, @wanted)) {
    until (allocate($image, $FALLOC_FL_KEEP_SIZE, @$_)) {
      $! == ENOSPC or die "$file: $!\n";
      return_to_disk($image, [0, @{ $unused->() // return 0 }]);
    }
  }
  return 1;
}

# Returns a function that hands out the allocated parts of some ranges, piece by piece.
sub stored_pieces {
  my ($stored, @ranges) = @_;
  my @pieces = pieces(2 << 20, outside(outside(@$stored), outside(@ranges)));
  return sub { pop @pieces };
}

# Allocates everything except HELD's blocks, including the holes of a sparse copy. False when the disk is full.
sub fill {
  my ($image, $balloon) = @_;
  # An attempt that must fail would leave the disk full. ZFS allocates nothing in advance, and compresses.
  my (undef, $disk_free, undef, $type) = space_of(dirname($file));
  if ($type ne 'zfs' && volume_bytes() - (-s $balloon) - allocated($image) > $disk_free + $tolerance) {
    $! = ENOSPC;
    return 0;
  }

  reserve($image, @$_) or return 0 for outside(ranges_of($balloon));
  return 1;
}

# [offset, length] of the next free extents from an offset on, and the offset after the last extent seen; undefined at the end.
sub free_extents {
  my ($of, $from) = @_;
  my ($count, $device) = (256, (stat $of)[0]);
  my $keys = pack('LLQ x48', $device, 0, $from) . pack('LLQQQ x32', 0xffffffff, 0xffffffff, ~0, ~0, ~0);
  my $request = pack('LLLL x48', 0, 0, $count, 0) . $keys . "\0" x (64 * $count);
  ioctl($of, $FS_IOC_GETFSMAP, $request) or die "free blocks of $file: $!\n";

  my $entries = unpack('x12 L', $request);
  my ($next, @free);
  for my $each (0 .. $entries - 1) {
    my ($flags, $at, $owner, $length) = unpack('x4 L Q Q x8 Q', substr($request, 192 + 64 * $each, 64));
    push @free, [$at, $length] if $flags & $FMR_OF_SPECIAL_OWNER && $owner == $FMR_OWN_FREE;
    $next = $at + $length;
  }
  return ($entries == $count ? $next : undef, @free);
}

sub free_ranges {
  my ($balloon) = @_;
  my ($from, @found) = (0);
  while (defined $from && $from < volume_bytes()) {
    ($from, my @free) = free_extents($balloon, $from);
    push @found, @free;
  }
  return @found;
}

# Free blocks stay free only that long.
sub demand_frozen { die "another program has thawed $file\n" if ioctl($_[0], $FIFREEZE, 0) || $! != EBUSY }

# Erases free blocks from an offset on, until the time is up. Returns where to go on; undefined at the end. Only while frozen.
sub erase_free {
  my ($image, $balloon, $from) = @_;
  my $end_seconds = first_number('/proc/uptime') + $freeze_seconds;
  my $is_late = sub { first_number('/proc/uptime') > $end_seconds };
  while (1) {
    my ($next, @free) = free_extents($balloon, $from);
    for (@free) {
      for (my ($at, $end) = (max($from, $_->[0]), $_->[0] + $_->[1]); $at < $end;) {
        my $length = min($gibibyte, $end - $at);
        demand_frozen($balloon);
        return_to_disk($image, [0, $at, $length]);
        $at += $length;
        return $at if $is_late->();
      }
    }
    return $next if !defined $next || $is_late->();
    $from = $next;
  }
}

# Erases all free blocks. A freeze keeps them free meanwhile, so writers wait and lose no space. FITRIM cannot do this: a device's
# discards cannot be turned on again. Whoever thaws a volume first waits for HELD's lock.
sub trim {
  my ($image, $balloon) = @_;
  local @SIG{qw(HUP INT PIPE TERM)} = ('IGNORE') x 4;
  # Writers go on during this flush, which shortens that of the freeze.
  run('sync', '-f', $held);
  for (my $from = 0; defined $from && $from < volume_bytes();) {
    flock($balloon, LOCK_EX) or die "lock: $!\n";
    ioctl($balloon, $FIFREEZE, 0) or die "freeze: $!\n";
    my $has_erased = eval { $from = erase_free($image, $balloon, $from); 1 };
    # The guard may have taken the freeze over.
    -d $paused or ioctl($balloon, $FITHAW, 0) or die "thaw: $!\n";
    flock($balloon, LOCK_UN);
    die $@ unless $has_erased;
    select(undef, undef, undef, $freeze_seconds) if defined $from;
  }
}

# Empties HELD. Allocates FILE up to a total, which an end of the overcommitment can use even on a full disk. Preallocated files come first.
sub overcommit {
  my ($image, $balloon, $total) = @_;
  my @stored = stored_ranges($image);
  my @of_files = @stored ? outside(@stored, ranges_of($balloon), free_ranges($balloon)) : ();
  truncate($balloon, 0) or die "truncate: $!\n" if -s $balloon;

  for (@of_files, [0, volume_bytes()]) {
    for (my ($at, $end) = ($_->[0], $_->[0] + $_->[1]); $at < $end && (my $missing = $total - allocated($image)) > 0;) {
      my $length = min($end - $at, max($tolerance, int($missing / $block) * $block));
      reserve($image, $at, $length) or die "$file: $!\n";
      $at += $length;
    }
  }
}

# Moves free bytes of an overcommitted volume to HELD. Its limit is lifted step by step, so it holds for writers. Afterwards it
# still keeps `$reserved` free bytes from them.
sub take_limited {
  my ($balloon, $less, $reserved) = @_;
  my $block_bytes = (space_of($held))[2];
  my ($limit, $reserve) = ('/sys/fs/ext4/' . device_of($held) . '/reserved_clusters', metadata_reserve($block_bytes) + $reserved);
  for (my $excess = int($less / $block) * $block; $excess > 0;) {
    # ext4 counts a running allocation as page cache, so one of more than a third of the rest could start writeback.
    my $quarter = int(min($excess, $gibibyte) / 4 / $block) * $block;
    my $step = min($excess, max($quarter, 1 << 18));
    $excess -= $step;
    set($limit, ($reserve + $excess) / $block_bytes);
    allocate($balloon, 0, -s $balloon, $step);
  }
  set($limit, $reserve / $block_bytes);
}

# The bytes in the page cache that have no blocks in the volume yet.
sub dirty_bytes { delayed_blocks($held) * (space_of($held))[2] }

# Allocates everything outside HELD on a full disk, at the expense of HELD's allocated blocks. False when they are used up.
sub exchange_held {
  my ($image, $balloon, $stored) = @_;
  my @held = ranges_of($balloon);
  my @free = free_ranges($balloon);
  # First the blocks that files have, then those that the page cache will be written to.
  my @wanted = (outside(@$stored, @held, @free), outside(@$stored, @held, outside(@free)));
  return exchange($image, stored_pieces($stored, @held), @wanted);
}

# A write starts writeback if ext4 has fewer than twice as many free blocks as the page cache needs, and on a full disk that writeback
# would fail. So twice as many are allocated before HELD takes the rest, if FILE has the space.
sub prepare_writeback {
  my ($image, $balloon) = @_;
  my $dirty = dirty_bytes();
  return if !$dirty || spare_bytes($image) + (-s $balloon) < $dirty;
  my @stored = stored_ranges($image) or return;

  take_limited($balloon, unlimited_free() - $dirty, $dirty);
  # If this fails, `reallocate` tries again with fewer blocks, and decides.
  exchange_held($image, $balloon, \@stored);
}

# Allocates everything outside HELD, and nothing inside. False when the disk has no space for that.
sub reallocate {
  my ($image, $balloon) = @_;
  if (disk_free() < $full_bytes && (my @stored = stored_ranges($image))) {
    exchange_held($image, $balloon, \@stored) or return 0;
    return_to_disk($image, extents($balloon, 0, -s $balloon));
    return 1;
  }
  return_to_disk($image, extents($balloon, 0, -s $balloon));
  return fill($image, $balloon);
}

# Leaves at most some bytes free, and allocates everything outside HELD, with FILE taking at most a total.
sub end_overcommitment {
  my ($image, $balloon, $wanted, $total) = @_;
  # The page cache is written in any case.
  my $held_min = volume_bytes() - ($total + dirty_bytes() + $tolerance);

  # Another program may take the space that the volume has just returned, so each further attempt leaves less.
  for my $part (disk_free() < $full_bytes ? 0 : (1, 1 / 4, 0)) {
    my $most = unlimited_free() - max(0, $held_min - (-s $balloon));
    last if $most < -$tolerance;

    my $kept = max(0, min($wanted, $most));
    prepare_writeback($image, $balloon) if $part == 0;
    take_limited($balloon, unlimited_free() - $kept * $part, 0);
    next if (-s $balloon) + $tolerance < $held_min || !reallocate($image, $balloon);
    # Writers get what the other program leaves.
    give($image, $balloon, int($kept / $block) * $block) if $part == 0;
    return mark_overcommitted($balloon, 0);
  }
  die "$file: its files have more blocks than the disk has space for\n";
}

# A thaw lets writers into the blocks of their files at once. With FILE's lock, the free blocks can make room for those.
sub prepare {
  my ($image, $balloon) = @_;
  spare_bytes($image) + (-s $balloon) + $max_added >= $tolerance or die "$file: its files have more blocks than the disk has space for\n";
  my @stored = stored_ranges($image) or return;

  flock($balloon, LOCK_EX) or die "lock: $!\n";
  demand_frozen($balloon);
  my @unused = (ranges_of($balloon), free_ranges($balloon));
  my $next = stored_pieces(\@stored, $flags{locked} ? @unused : ());
  exchange($image, sub { demand_frozen($balloon); $next->() }, outside(@stored, @unused)) or die "$file: the disk is full\n";
}

sub opened {
  my ($name) = @_;
  sysopen(my $opened, $name, O_RDWR) or die "$name: $!\n";
  return $opened;
}

# A crash may have left it behind.
sub leave_root {
  return unless -d $root;
  run('umount', $root) if (stat $root)[0] != (stat dirname($held))[0];
  rmdir $root;
}

sub make_root {
  leave_root();
  mkdir $root, 0700;
  return $root;
}

# Also true while only a container's mount namespace has the volume.
sub is_attached {
  open(my $devices, '-|', 'losetup', '--associated', $file) or die "losetup: $!\n";
  my @found = <$devices>;
  return !close $devices || @found;
}

# Frees the blocks that files below a directory have preallocated but never written. Their content stays, if nothing else uses the volume.
sub free_preallocated {
  my @paths = @_;
  while (defined(my $path = pop @paths)) {
    my ($size, $accessed, $modified) = (lstat $path)[7, 8, 9];
    if (-d _ && opendir(my $directory, $path)) { push @paths, map { "$path/$_" } grep { !/^\.\.?\z/ } readdir $directory }
    # An immutable file keeps them.
    next unless -f _ && sysopen(my $handle, $path, O_RDWR | O_NOFOLLOW);
    my @unwritten = grep { $_->[3] & $FIEMAP_EXTENT_UNWRITTEN } extents($handle, 0, $size + volume_bytes()) or next;

    allocate($handle, $FALLOC_FL_KEEP_SIZE | $FALLOC_FL_PUNCH_HOLE, @$_[0, 2]) or die "$path: $!\n" for @unwritten;
    # That leaves those beyond its end.
    truncate($handle, $size) or die "$path: $!\n";
    utime($accessed, $modified, $handle);
  }
}

# Otherwise fstrim, and zeros that ext4 writes, would deallocate space that the volume may write to.
sub forbid_holes {
  my $device = device_of($root);
  set("/sys/block/$device/queue/discard_max_bytes", 0);
  set("/sys/fs/ext4/$device/extent_max_zeroout_kb", 0);
}

# If the kernel refuses, everything still works unless fstrim is run.
sub set {
  my ($name, $value) = @_;
  open(my $setting, '>', $name) or return;
  print $setting $value;
  close $setting;
}

# Before any write: moves all free blocks to HELD, then releases those that the disk has allocated.
sub hold {
  my ($is_held) = @_;
  my $image = opened($file);
  # A file without holes cannot lack space. Extent metadata counts towards its blocks, so a few small holes are not detected, but are
  # filled.
  my $missing = (-s $image) - allocated($image);
  my $has_holes = $missing > (16 << 20) || !reserve($image, 0, -s $image);
  my $is_unused = !$is_held && !is_attached();
  my $take_all = sub { allocate($_[0], 0, -s $_[0], -s $image) if $has_holes };
  if (!$is_held) {
    make_root();
    open(my $point, '>', $held) or die "$held: $!\n";
    close $point;
    run('mount', '-t', 'ext4', '-o', $options, $file, $root);
    forbid_holes();
    my $name = "$root/.kontiki-room";
    unlink $name;
    sysopen(my $new, $name, O_RDWR | O_CREAT | O_EXCL, 0600) or die "$name: $!\n";
    # Before the agent sees HELD and mistakes the free blocks for allocated ones.
    $take_all->($new);
    run('mount', '--bind', $name, $held);
    unlink $name or die "$name: $!\n";
    close $new;
    leave_root();
  }
  return unless $has_holes;
  my $balloon = opened($held);
  $take_all->($balloon);
  if (!(fill($image, $balloon) && give($image, $balloon, $bytes))) {
    return_to_disk($image, extents($balloon, 0, -s $balloon));
    if (!fill($image, $balloon) && $! == ENOSPC && $is_unused) {
      run('mount', '-t', 'ext4', '-o', $options, $file, make_root());
      free_preallocated($root);
      run('sync', '-f', $root);
      leave_root();
      $take_all->($balloon);
      return_to_disk($image, extents($balloon, 0, -s $balloon));
    }
    if (!fill($image, $balloon)) {
      my $why = $!;
      close $balloon;
      run('umount', $held);
      die "$file: $why\n";
    }
    give($image, $balloon, $bytes);
  }
  return_to_disk($image, extents($balloon, 0, -s $balloon));
}

$_ = int($_ / $block) * $block for $bytes, $max_added;
my ($is_held, @users) = -e $held ? mounts() : (0);
if ($command eq 'mount') {
  # An overcommitted volume is still watched.
  hold($is_held) unless $is_held && (@users || -k $held);
  exec('mount', '-t', 'ext4', '-o', $options, $file, $target);
}
leave_root() if $command eq 'release';
exit 0 if !$is_held || ($command eq 'release' && @users);
sub change {
  my ($image, $balloon) = @_;
  my $more = $bytes - free_bytes();
  if ($more < 0) { take($image, $balloon, -$more) }
  elsif ($command eq 'lend') { give($image, $balloon, min($more, $max_added)) }
}

sub adjust {
  my ($image, $balloon) = (opened($file), opened($held));
  my $before = allocated($image);
  if ($command eq 'withhold') {
    end_overcommitment($image, $balloon, max($bytes, spare_bytes($image) / 2), $before + $max_added) if -k $balloon;
    return;
  }
  return prepare($image, $balloon) if $command eq 'prepare';

  # The guard may have acted while this waited for the lock.
  my $overcommits = $flags{trim} || $command eq 'overcommit';
  return if $command ne 'release' && (-d $paused || ($overcommits && (space_of(dirname($file)))[0] < $low));

  my $added = $command eq 'overcommit' ? min($bytes - spare_bytes($image), $max_added) : $max_added;
  mark_overcommitted($balloon, 1) if $overcommits;
  trim($image, $balloon) if $flags{trim};

  if ($command eq 'overcommit') { overcommit($image, $balloon, $before + $added) }
  elsif (!-k $balloon) { change($image, $balloon) }
  else { end_overcommitment($image, $balloon, $bytes, $before + $added) }
}

# The guard keeps HELD's mount busy while it flushes the page cache.
sub wait_for_flush {
  open(my $balloon, '<', $held) or return;
  flock($balloon, LOCK_EX);
  close $balloon;
}

if ($command eq 'release') {
  # A failed volume must be released too.
  eval { adjust(); 1 } or print STDERR $@;
  wait_for_flush();
  run('umount', $held);
  unlink $held;
} else {
  adjust();
}
