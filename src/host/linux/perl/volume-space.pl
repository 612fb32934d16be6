# Controls how much of a volume is allocated on the node's disk. FILE holds the volume's ext4 and may be sparse. Run it under FILE's
# lock.
#   volume-space.pl mount FILE HELD BYTES FALLOCATE OPTIONS TARGET   mounts it with BYTES free
#   volume-space.pl lend FILE HELD BYTES FALLOCATE MAX               while mounted: makes BYTES free, adding at most MAX,
#                                                                   however much is written meanwhile
#   volume-space.pl trim FILE HELD BYTES FALLOCATE                   while mounted: erases deleted files' data, except in BYTES
#   volume-space.pl release FILE HELD BYTES FALLOCATE                once unused; BYTES stay for the next mount
# All unallocated blocks belong to HELD, a balloon file in the volume, so the kernel gives them to no writer. Whatever fills the disk
# and whichever process dies, writers get ENOSPC and no write fails below the file system. HELD is unlinked, and its own mount keeps it
# alive. After a crash it is gone with all mounts, and is recreated before any write. FALLOCATE: the syscall number on this host.
use strict;
use warnings;
use Fcntl;
use File::Basename qw(basename dirname);

my $FALLOC_FL_KEEP_SIZE = 1;
my $FALLOC_FL_PUNCH_HOLE = 2;
my $FS_IOC_FIEMAP = 0xC020660B;

my ($command, $file, $held, $bytes, $fallocate, @rest) = @ARGV;
my ($options, $target) = $command eq 'mount' ? @rest : ();
my ($max_added) = $command eq 'lend' ? @rest : (0);
my $block = 4096;
# Where the volume is briefly mounted, to create HELD.
my $root = "$held.fs";

sub run { system(@_) == 0 or exit 1 }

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

# [offset in the file, offset in the volume, length] of each extent between two bytes of a file.
sub extents {
  my ($of, $from, $to) = @_;
  my ($count, @found) = (256);
  while ($from < $to) {
    my $request = pack('QQLLLL', $from, $to - $from, 0, 0, $count, 0) . "\0" x (56 * $count);
    ioctl($of, $FS_IOC_FIEMAP, $request) or die "extents of $held: $!\n";
    my $mapped = (unpack('QQLLLL', $request))[3];
    last if $mapped == 0;
    for my $each (0 .. $mapped - 1) {
      my ($logical, $physical, $length) = unpack('QQQ', substr($request, 32 + 56 * $each, 24));
      my $before = $logical < $from ? $from - $logical : 0;
      $length = $to - $logical if $logical + $length > $to;
      push @found, [$logical + $before, $physical + $before, $length - $before];
      $from = $logical + $length;
    }
  }
  return @found;
}

# MAJOR:MINOR of a device.
sub number_of {
  my ($device) = @_;
  return sprintf('%d:%d', $device >> 8 & 0xfff, $device & 0xff | $device >> 12 & 0xfff00);
}

# Mount points of the volume, besides its own.
sub mounts {
  my $number = number_of((stat $held)[0]);
  open(my $table, '<', '/proc/self/mountinfo') or die "mounts: $!\n";
  my @points = map { (split ' ')[4] =~ s/\\(\d{3})/chr oct $1/egr } grep { (split ' ')[2] eq $number } <$table>;
  return ((grep { $_ eq $held } @points) > 0, grep { $_ ne $held && $_ ne $root } @points);
}

sub free_bytes {
  open(my $answer, '-|', 'stat', '-f', '-c', '%a %S', $held) or die "stat: $!\n";
  my ($blocks, $size) = split ' ', <$answer>;
  return $blocks * $size;
}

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
  # An interrupted trim leaves a hole.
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

# Allocates everything except HELD's blocks, including the holes of a sparse copy. False when the disk is full.
sub fill {
  my ($image, $balloon) = @_;
  my $at = 0;
  for (sort { $a->[1] <=> $b->[1] } extents($balloon, 0, -s $balloon)) {
    reserve($image, $at, $_->[1] - $at) or return 0;
    $at = $_->[1] + $_->[2];
  }
  return reserve($image, $at, (-s $image) - $at);
}

# Erases the free blocks in two halves, so that writers have one half at any time. FITRIM cannot do this: a device's discards stay off.
sub trim {
  my ($image, $balloon) = (opened($file), opened($held));
  # A deleted file's blocks can be allocated only after the journal's next commit.
  run('sync', '-f', $held);
  my $take = sub { allocate($balloon, 0, -s $balloon, int($_[0] / $block) * $block) };
  my $erase = sub {
    my @extents = extents($balloon, $_[0], -s $balloon);
    return_to_disk($image, @extents);
    reserve($image, $_->[1], $_->[2]) or die "$file: $!\n" for @extents;
  };

  my $start = -s $balloon;
  return if free_bytes() < 2 * $bytes;
  $take->(free_bytes() / 2);
  $erase->($start);

  # Writers have only BYTES for the moment between the last step and the release of the first half.
  my $middle = -s $balloon;
  while ((my $free = free_bytes()) > 8 * $bytes) { $take->($free / 2) or last }
  $take->(free_bytes() - $bytes);
  allocate($balloon, $FALLOC_FL_KEEP_SIZE | $FALLOC_FL_PUNCH_HOLE, $start, $middle - $start) or die "punch: $!\n";
  $erase->($middle);

  truncate($balloon, $start) or die "truncate: $!\n";
  run('sync', '-f', $held);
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

# Otherwise fstrim, and zeros that ext4 writes, would deallocate space that the volume may write to.
sub forbid_holes {
  my $device = basename(readlink('/sys/dev/block/' . number_of((stat $root)[0])));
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
  my $missing = (-s $image) - (stat $image)[12] * 512;
  my $has_holes = $missing > (16 << 20) || !reserve($image, 0, -s $image);
  my $take_all = sub { allocate($_[0], 0, -s $_[0], -s $image) if $has_holes };
  if (!$is_held) {
    leave_root();
    mkdir $root, 0700;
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
  hold($is_held) unless $is_held && @users;
  exec('mount', '-t', 'ext4', '-o', $options, $file, $target);
}
leave_root() if $command eq 'release';
exit 0 if !$is_held || ($command eq 'release' && @users);
sub change {
  my ($image, $balloon) = (opened($file), opened($held));
  my $more = $bytes - free_bytes();
  if ($more < 0) { take($image, $balloon, -$more) }
  elsif ($command eq 'lend') { give($image, $balloon, $more < $max_added ? $more : $max_added) }
}
if ($command eq 'release') {
  # A failed volume must be released too.
  eval { change(); 1 } or print STDERR $@;
  run('umount', $held);
  unlink $held;
} elsif ($command eq 'trim') {
  trim();
} else {
  change();
}
