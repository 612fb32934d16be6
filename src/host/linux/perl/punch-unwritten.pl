# Frees the blocks of a file that were preallocated and never written. They read as zeros before and after.
use strict;
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $ENXIO = 6;
my $FALLOC_FL_KEEP_SIZE = 1;
my $FALLOC_FL_PUNCH_HOLE = 2;
my $SEEK_DATA = 3;
my $SEEK_HOLE = 4;

my ($fallocate, $path) = named_arguments(qw(fallocate file));
my $mode = $FALLOC_FL_KEEP_SIZE | $FALLOC_FL_PUNCH_HOLE;

# SEEK_HOLE finds such blocks only when they are out of the page cache.
system('sync', $path) == 0 or exit 1;
system('dd', "if=$path", 'iflag=nocache', 'count=0', 'status=none') == 0 or exit 1;

open(my $file, '+<', $path) or die "$path: $!\n";
my $size = -s $file;
my $at = 0;
while ($at < $size) {
  my $hole = sysseek($file, $at, $SEEK_HOLE) // die "SEEK_HOLE: $!\n";
  last if $hole >= $size;

  my $next_data = sysseek($file, $hole, $SEEK_DATA);
  die "SEEK_DATA: $!\n" if !defined $next_data && $! != $ENXIO;
  $at = $next_data // $size;

  syscall($fallocate + 0, fileno($file), $mode, $hole + 0, $at - $hole) == 0 or die "fallocate: $!\n";
}
