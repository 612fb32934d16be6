# Gives the files of a volume to a pod's fsGroup.
# The volume is this program's root, so no symlink that containers swap in can escape it. Directories are changed after their contents,
# the root last, so that its mode reveals an interrupted change.
use 5.012;    # Implies strict without loading it.
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $AT_FDCWD = -100;
my $AT_SYMLINK_NOFOLLOW = 0x100;
my $ENOENT = 2;
my $S_IFDIR = oct('40000');
my $S_IFMT = oct('170000');
my $S_IFREG = oct('100000');

my ($fchownat, $volume, $group) = named_arguments(qw(fchownat volume group));
my %wanted_permissions = ($S_IFDIR => oct('2770'), $S_IFREG => oct('660'));
my $same_owner = -1;

chroot $volume and chdir '/' or die "$volume: $!\n";
my $volume_device = (lstat '/')[0];

# Containers may delete files meanwhile.
sub die_unless_deleted { $! == $ENOENT or die "$_[0]: $!\n" }

sub change_group {
  my ($path) = @_;
  my $file = $path eq '' ? '/' : $path;
  my ($device, undef, $old_mode, undef, undef, $old_group) = lstat $file or return die_unless_deleted($file);
  return if $device != $volume_device;

  my $kind = $old_mode & $S_IFMT;
  if ($kind == $S_IFDIR) {
    opendir(my $entries, $file) or return die_unless_deleted($file);
    while (defined(my $name = readdir $entries)) {
      change_group("$path/$name") if $name ne '.' && $name ne '..';
    }
  }

  if ($old_group != $group) {
    syscall($fchownat + 0, $AT_FDCWD, $file, $same_owner, $group + 0, $AT_SYMLINK_NOFOLLOW) == 0 or die_unless_deleted($file);
  }

  my $wanted = $wanted_permissions{$kind} // return;
  # The change of the group may have cleared setuid and setgid.
  my $mode = (lstat $file)[2] // return;
  return if ($mode & $wanted) == $wanted;
  chmod($mode & ~$S_IFMT | $wanted, $file) or die_unless_deleted($file);
}

change_group('');
