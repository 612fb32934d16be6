use 5.012;    # Implies strict without loading it.

# The mount points whose line in mountinfo matches.
sub mount_points {
  my ($pattern) = @_;
  open(my $table, '<', '/proc/self/mountinfo') or die "mounts: $!\n";
  return map { (split / /)[4] =~ s/\\([0-7]{3})/chr oct $1/egr } grep { /$pattern/ } <$table>;
}

sub ext4_mount_points { mount_points(qr/ - ext4 \Q$_[0]\E /) }

# Opens the first of these mount points that still has the device. One may have been unmounted meanwhile, and the node's own file
# system must never be frozen.
sub open_on {
  my ($device, @points) = @_;
  for my $point (@points) {
    # Opening a named pipe would block.
    next unless -d $point || -f _;
    open(my $handle, '<', $point) or next;
    return $handle if (stat $handle)[0] == (stat $device)[6];
  }
  return;
}

1;
