# Fills a new anonymous volume with the image's files, keeping owners, modes, times and hard links. An existing one is never touched.
# The copy gets its name only when it is complete and on disk, so a crash cannot leave a half-filled volume.
# Pods can replace any directory in the pod volume with a symbolic link meanwhile. So the pod volume is this program's root, and absolute
# paths cannot leave it. The working directory stays outside, in the image: relative paths are the image's.
use strict;
use Fcntl qw(:DEFAULT :flock :mode);

# $source is empty if the image has nothing there. $first_id is the host's ID of the pod's user 0.
my ($volume, $name, $image, $source, $first_id, $fchownat, $syncfs) = @ARGV;
my ($AT_FDCWD, $AT_SYMLINK_NOFOLLOW) = (-100, 0x100);
my $unfinished = '/.unfinished';
my %first_link;

sub entries {
  my ($path) = @_;
  opendir my $directory, $path or die "$path: $!\n";
  return grep { $_ ne '.' and $_ ne '..' } readdir $directory;
}

# Only for $unfinished, which no container has ever mounted.
sub discard {
  my ($path) = @_;
  lstat $path or return;
  if (-d _) {
    discard("$path/$_") for entries($path);
    rmdir $path or die "$path: $!\n";
  } else {
    unlink $path or die "$path: $!\n";
  }
}

sub copy_content {
  my ($from, $to) = @_;
  sysopen my $in, $from, O_RDONLY | O_NOFOLLOW or die "$from: $!\n";
  sysopen my $out, $to, O_WRONLY | O_CREAT | O_EXCL, 0600 or die "$from: $!\n";
  while (my $left = sysread($in, my $bytes, 1 << 20) // die "$from: $!\n") {
    $left -= syswrite($out, $bytes, $left, -$left) // die "$from: $!\n" while $left;
  }
  close $out or die "$from: $!\n";
}

sub copy {
  my ($from, $to) = @_;
  my ($device, $inode, $mode, $links, $user, $group, undef, undef, $accessed, $modified) = lstat $from or die "$from: $!\n";
  if (S_ISDIR($mode)) {
    mkdir $to, 0700 or die "$from: $!\n";
    copy("$from/$_", "$to/$_") for entries($from);
  } elsif (S_ISLNK($mode)) {
    symlink readlink($from), $to or die "$from: $!\n";
  } elsif (not S_ISREG($mode)) {
    return;
  } elsif (my $first = $first_link{"$device:$inode"}) {
    return link($first, $to) || die "$from: $!\n";
  } else {
    $first_link{"$device:$inode"} = $to if $links > 1;
    copy_content($from, $to);
  }
  my @owner = map { $_ >= $first_id ? $_ - $first_id : $_ } $user, $group;
  syscall($fchownat, $AT_FDCWD, $to, @owner, $AT_SYMLINK_NOFOLLOW) == 0 or die "$from: $!\n";
  return if S_ISLNK($mode);
  # A change of owner clears the setuid bit, so the mode comes after it.
  chmod S_IMODE($mode), $to and utime $accessed, $modified, $to or die "$from: $!\n";
}

chdir $image and chroot $volume or die "$!\n";
# The copy of a previous agent may still be running.
sysopen my $root, '/', O_RDONLY or die "$!\n";
flock $root, LOCK_EX or die "$!\n";
exit 0 if lstat "/$name";
$! == 2 or die "$!\n";
discard($unfinished);
if ($source ne '') { copy($source, $unfinished) }
else { mkdir $unfinished and chmod 0755, $unfinished or die "$!\n" }
syscall($syncfs, fileno $root) == 0 and rename $unfinished, "/$name" and syscall($syncfs, fileno $root) == 0 or die "$!\n";
