# Allocates, frees and finds the blocks of files that the process `pid` has open. Responds to each line with an errno or 0, and its results.
#   allocate DESCRIPTOR OFFSET LENGTH    keeps the content and the size
#   punch DESCRIPTOR OFFSET LENGTH       makes the range a hole
#   release DESCRIPTOR OFFSET LENGTH     frees the blocks that were allocated and never written
#   extents DESCRIPTOR OFFSET LENGTH     results: the start and end of each range that may hold data
# A request names a descriptor of that process, since the path may refer to another file by then.
use strict;
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);
require(__FILE__ =~ s{[^/]+$}{shared/extents.pl}r);
require(__FILE__ =~ s{[^/]+$}{shared/min-max.pl}r);

my $ENXIO = 6;
my $FALLOC_FL_KEEP_SIZE = 1;
my $FALLOC_FL_PUNCH_HOLE = 2;
my $FIEMAP_EXTENT_LAST = 0x1;
my $FIEMAP_EXTENT_UNWRITTEN = 0x800;
my $FIEMAP_FLAG_SYNC = 1;
my $SEEK_DATA = 3;

my ($fallocate, $pid) = map { $_ + 0 } named_arguments(qw(fallocate pid));
$| = 1;

sub fallocate {
  my ($file, $mode, $offset, $length) = @_;
  # After a crash, the next process may already be writing to the file.
  exit if getppid != $pid;
  return syscall($fallocate, fileno($file), $mode, $offset + 0, $length + 0) == 0 ? 0 : $! + 0;
}

# btrfs frees an extent only as a whole, and XFS requires free space for the whole request, even where it is already allocated.
sub allocate {
  my ($file, $offset, $length) = @_;
  my $piece = 16 << 20;

  # The last piece comes first, so that a range which the file cannot have fails before it fills the disk.
  my $last_length = min($length, $piece);
  my $last_offset = $offset + $length - $last_length;
  my $errno = fallocate($file, $FALLOC_FL_KEEP_SIZE, $last_offset, $last_length);

  for (my $at = $offset; $at < $last_offset && !$errno; $at += $piece) {
    $errno = fallocate($file, $FALLOC_FL_KEEP_SIZE, $at, min($last_offset - $at, $piece));
  }
  return $errno;
}

sub punch {
  my ($file, $offset, $length) = @_;
  return fallocate($file, $FALLOC_FL_KEEP_SIZE | $FALLOC_FL_PUNCH_HOLE, $offset, $length);
}

# Without FIEMAP_FLAG_SYNC, an extent whose data is still in the page cache would count as unwritten.
sub release {
  my ($file, $at, $length) = @_;
  my $end = $at + $length;

  while ($at < $end) {
    my $extents = first_extents($file, $at, $end, $FIEMAP_FLAG_SYNC) or return $! + 0;
    last if !@$extents;

    for (@$extents) {
      my ($offset, undef, $bytes, $flags) = @$_;
      $at = $offset + $bytes;
      next if ($flags & ~$FIEMAP_EXTENT_LAST) != $FIEMAP_EXTENT_UNWRITTEN;
      my $errno = punch($file, $offset, $bytes);
      return $errno if $errno;
    }
  }
  return 0;
}

# Each range ends at a full MiB, which bounds the calls and the response however fragmented the file is.
sub extents {
  my ($file, $at, $length) = @_;
  my $end = $at + $length;
  my $unit = 1 << 20;
  my @bounds;

  while ($at < $end) {
    my $from = sysseek($file, $at, $SEEK_DATA);
    return $! + 0 if !defined $from && $! != $ENXIO;
    last if !defined $from || $from >= $end;

    $at = min($end, $from - $from % $unit + $unit);
    if (@bounds && $bounds[-1] == $from) { $bounds[-1] = $at }
    else { push @bounds, $from + 0, $at }
  }
  return (0, @bounds);
}

my %commands = (allocate => \&allocate, punch => \&punch, release => \&release, extents => \&extents);

sub handle_request {
  my ($command, $descriptor, $offset, $length) = @_;
  open(my $file, '+<', "/proc/$pid/fd/$descriptor") or return $! + 0;
  return $commands{$command}->($file, $offset + 0, $length + 0);
}

while (my $request = <STDIN>) {
  print join(' ', handle_request(split ' ', $request)), "\n";
}
