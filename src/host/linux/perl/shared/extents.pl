use 5.012;    # Implies strict without loading it.

my $FS_IOC_FIEMAP = 0xC020660B;
my $SEEK_DATA = 3;
my $SEEK_HOLE = 4;

# A list of the first extents that overlap a range of a file, each [offset in the file, offset in its file system, length, flags].
# Undefined on an error, which is in $!.
sub first_extents {
  my ($file, $from, $to, $flags) = @_;
  my $count_max = 256;
  my $request = pack('QQLLLL', $from, $to - $from, $flags // 0, 0, $count_max, 0) . "\0" x (56 * $count_max);
  ioctl($file, $FS_IOC_FIEMAP, $request) or return;

  my $count = unpack 'x20 L', $request;
  return [map { [unpack 'QQQ x16 L', substr $request, 32 + 56 * $_, 56] } 0 .. $count - 1];
}

# Calls `$each` with the start and the end of each range that is not a hole. Then $! is ENXIO, unless an error came first.
sub each_data_range {
  my ($file, $each) = @_;
  my $end = 0;
  while (defined(my $start = sysseek($file, $end, $SEEK_DATA))) {
    $end = sysseek($file, $start, $SEEK_HOLE) // last;
    $each->($start, $end);
  }
}

1;
