use 5.012;    # Implies strict without loading it.

sub first_number {
  open(my $text, '<', $_[0]) or die "$_[0]: $!\n";
  return (split ' ', <$text>)[0];
}

# MAJOR:MINOR of a device.
sub number_of {
  my ($device) = @_;
  return sprintf('%d:%d', $device >> 8 & 0xfff, $device & 0xff | $device >> 12 & 0xfff00);
}

# The kernel's name of the device that a path is on, such as loop3.
sub device_of { readlink('/sys/dev/block/' . number_of((stat $_[0])[0])) =~ s{.*/}{}r }

sub device_bytes { first_number("/sys/block/$_[0]/size") * 512 }

# How many blocks the page cache of the ext4 at a path still needs.
sub delayed_blocks { first_number('/sys/fs/ext4/' . device_of($_[0]) . '/delayed_allocation_blocks') }

1;
