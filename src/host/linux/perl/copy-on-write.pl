# Operations on volume files that need ioctls of btrfs or XFS. `perl copy-on-write.pl STATFS FALLOCATE COMMAND …`, where the first two are the
# numbers of these system calls.
#   inspect FILE         prints why overwriting it needs free space (see CowReason), or "none"
#   data FILE            prints how many bytes a sparse copy needs, on any file system
#   attribute FILE       btrfs: prints "nocow" or "cow", without reading its extents
#   nocow DIRECTORY…     btrfs: new files in it are overwritten in place
#   clone FILE NEW       NEW shares all blocks with FILE. Exit code 3: the file system cannot do that
#   rewrite FILE NEW MAX btrfs: replaces FILE by a NOCOW copy, by way of NEW. Exit code 3: not now, or it has more than MAX bytes of data
#   unshare FILE         XFS: gives it its own blocks, also while it is in use. Exit code 3: there is not enough free space
use strict;
use warnings;
use Fcntl qw(:DEFAULT :flock);
use File::Basename qw(dirname);
use IO::Handle;
require(__FILE__ =~ s{[^/]+$}{shared/extents.pl}r);

my $FALLOC_FL_KEEP_SIZE = 1;
my $FALLOC_FL_UNSHARE_RANGE = 64;

my ($statfs, $fallocate, $command, @arguments) = @ARGV;
my ($btrfs, $xfs) = (0x9123683E, 0x58465342);
my %ioctl = (
  get_flags => 0x80086601, set_flags => 0x40086602, generation => 0x80087601, clone => 0x40049409,
  subvolume => 0xD0009412, tree_search => 0xD0009411, space_info => 0xC0109414,
);
my ($nocow, $compression) = (0x800000, 0x404);
my $shared = 0x2000;
# Bytes for each fallocate. Writes to the file wait for one piece at most.
my $piece = 16 << 20;
# With less free metadata space, btrfs may refuse to record a write.
my $metadata_min = 16 << 20;

sub not_possible { print STDERR "@_\n"; exit 3 }

sub opened {
  my ($path, $mode) = @_;
  sysopen(my $handle, $path, $mode // O_RDONLY, 0600) or die "$path: $!\n";
  return $handle;
}

sub control {
  my ($handle, $name, $request) = @_;
  ioctl($handle, $ioctl{$name}, $request) or die "$name: $!\n";
  return $request;
}

# Type, size and free bytes of the file system.
sub disk_of {
  my ($path) = @_;
  my $output = "\0" x 120;
  syscall($statfs + 0, $path, $output) == 0 or die "$path: $!\n";
  my ($type, $block, $blocks, undef, $available) = unpack('Q5', $output);
  return ($type, $blocks * $block, $available * $block);
}

# A tenth of the disk stays free, as for pods.
sub has_space {
  my ($path, $bytes) = @_;
  my (undef, $size, $free) = disk_of($path);
  return $free - $bytes >= $size / 10;
}

sub flags_of { return unpack('L', control($_[0], 'get_flags', pack('Q', 0))) }

# btrfs refuses NOCOW while a compression flag is set, even if the same call clears that flag.
sub set_nocow {
  my ($handle, $wanted) = @_;
  my $flags = flags_of($handle);
  return if ($flags & $nocow) == $wanted;
  my $plain = $flags & ~($nocow | $compression);
  control($handle, 'set_flags', pack('Q', $_)) for $plain, $plain | $wanted;
}

# Calls `$each` with offset, length and flags of each extent.
sub each_extent {
  my ($handle, $each) = @_;
  my ($from, $size) = (0, -s $handle);
  while ($from < $size) {
    my $extents = first_extents($handle, $from, $size) or die "extents: $!\n";
    last if !@$extents;
    for (@$extents) {
      my ($at, undef, $length, $flags) = @$_;
      $each->($at, $length, $flags);
      $from = $at + $length;
    }
  }
}

sub shared_bytes {
  my ($handle) = @_;
  my $bytes = 0;
  each_extent($handle, sub { $bytes += $_[1] if $_[2] & $shared });
  return $bytes;
}

# Preallocated space does not count.
sub data_bytes {
  my ($handle) = @_;
  my $bytes = 0;
  each_data_range($handle, sub { $bytes += $_[1] - $_[0] });
  return $bytes;
}

sub allocate {
  my ($handle, $mode, $at, $length) = @_;
  for (my $end = $at + $length; $at < $end; $at += $piece) {
    syscall($fallocate + 0, fileno($handle), $mode, $at, $end - $at < $piece ? $end - $at : $piece) == 0 or die "fallocate: $!\n";
  }
}

# btrfs copies every extent that is older than the last snapshot of its subvolume, also after that snapshot was deleted.
sub predates_snapshot {
  my ($handle) = @_;
  my ($root_tree, $root_item, $first_inode, $any) = (1, 132, 256, ~0);
  my $subvolume = unpack('Q', control($handle, 'subvolume', pack('QQ x4080', 0, $first_inode)));
  my $search = pack('Q7 L3 x4028', $root_tree, $subvolume, $subvolume, 0, $any, 0, $any, $root_item, $root_item, 1);
  # Search key, result header, then the offset of last_snapshot in struct btrfs_root_item.
  my $last_snapshot = unpack('x104 x32 x200 Q<', control($handle, 'tree_search', $search));
  return $last_snapshot >= unpack('L', control($handle, 'generation', pack('Q', 0)));
}

# Metadata cannot grow on a full disk, so only what its block groups have left counts.
sub lacks_metadata_space {
  my ($handle) = @_;
  my ($slots, $metadata, $global_reserve, $free) = (16, 4, 1 << 49, 0);
  my $output = control($handle, 'space_info', pack('QQ', $slots, 0) . "\0" x (24 * $slots));
  for my $index (0 .. unpack('x8 Q', $output) - 1) {
    my ($flags, $total, $used) = unpack('QQQ', substr($output, 16 + 24 * $index, 24));
    $free += $total - $used if $flags & $metadata;
    $free -= $total if $flags & $global_reserve;
  }
  return $free < $metadata_min;
}

sub reason {
  my ($file) = @_;
  my ($type) = disk_of($file);
  return 'file-system' if $type != $btrfs && $type != $xfs;
  my $handle = opened($file);
  if ($type == $btrfs) {
    return 'cow-file' unless flags_of($handle) & $nocow;
    return 'subvolume-snapshot' if predates_snapshot($handle);
  }
  return 'shared-extents' if shared_bytes($handle) > 0;
  return $type == $btrfs && lacks_metadata_space($handle) ? 'metadata' : 'none';
}

# The kernel grants a write lease only if no other descriptor of the file is open, including those of loop devices.
sub is_only_user {
  my ($handle) = @_;
  my $set_lease = 1024;
  local $SIG{IO} = 'IGNORE';
  return fcntl($handle, $set_lease, F_WRLCK) && fcntl($handle, $set_lease, F_UNLCK);
}

sub rewrite {
  my ($file, $new, $max) = @_;
  my $old = opened($file, O_RDWR);
  flock($old, LOCK_EX | LOCK_NB) and is_only_user($old) or not_possible('it is in use');
  data_bytes($old) <= $max or not_possible('copying it would take too long');
  unlink $new;
  has_space($file, (stat $old)[12] * 512) or not_possible('the disk has no space for a copy');
  my $version = sub { join ' ', (stat $file)[1, 7, 9] };
  my $before = $version->();
  my $copy = opened($new, O_RDWR | O_CREAT | O_EXCL);
  my $is_done = eval {
    set_nocow($copy, $nocow);
    system('cp', '--reflink=never', '--sparse=always', $file, $new) == 0 or die "cp failed\n";
    each_extent($old, sub { allocate($copy, $FALLOC_FL_KEEP_SIZE, $_[0], $_[1]) });
    $copy->sync or die "$new: $!\n";
    is_only_user($old) and $version->() eq $before or die "it was used during the copy\n";
    rename($new, $file) or die "$file: $!\n";
  };
  if (!$is_done) {
    unlink $new;
    not_possible($@);
  }
  opened(dirname($file))->sync or die "$file: $!\n";
}

sub clone {
  my ($file, $new) = @_;
  my ($source, $target) = (opened($file), opened($new, O_RDWR | O_CREAT));
  # btrfs shares blocks only between files that agree in NOCOW.
  set_nocow($target, flags_of($source) & $nocow) if (disk_of($file))[0] == $btrfs;
  ioctl($target, $ioctl{clone}, fileno($source)) or not_possible($!);
}

sub unshare {
  my ($file) = @_;
  my $handle = opened($file, O_RDWR);
  my $bytes = shared_bytes($handle) or return;
  has_space($file, $bytes) or not_possible('the disk has no space for a copy of its shared blocks');
  each_extent($handle, sub { allocate($handle, $FALLOC_FL_KEEP_SIZE | $FALLOC_FL_UNSHARE_RANGE, $_[0], $_[1]) if $_[2] & $shared });
}

my %commands = (
  inspect => sub { print reason(@_) },
  data => sub { print data_bytes(opened(@_)) },
  attribute => sub { print flags_of(opened(@_)) & $nocow ? 'nocow' : 'cow' },
  nocow => sub { set_nocow(opened($_), $nocow) for @_ },
  clone => \&clone,
  rewrite => \&rewrite,
  unshare => \&unshare,
);
$commands{$command}->(@arguments);
