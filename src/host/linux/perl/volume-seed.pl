# Fills a new volume with the image's files, keeping owners, modes, times and hard links. An existing one is never touched.
# The copy gets its name only when it is complete and on disk, so a crash cannot leave a half-filled volume.
# Pods can replace any directory in the pod volume with a symbolic link meanwhile. So the pod volume is this program's root, and absolute
# paths cannot leave it. The working directory stays outside, in the image: relative paths are the image's.
use strict;
use Fcntl qw(:DEFAULT :flock :mode);
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $AT_FDCWD = -100;
my $AT_SYMLINK_NOFOLLOW = 0x100;

# $name is the subdirectory of an anonymous volume, or empty for a whole volume.
# $source is empty if the image has nothing there. $first_id is the host's ID of the pod's user 0.
my ($volume, $name, $image, $source, $first_id, $fchownat, $syncfs) =
  named_arguments(qw(volume name image source first_id fchownat syncfs));
my $unfinished = $name eq '' ? '/.kontiki-unfinished' : '/.unfinished';
my $complete = '/.kontiki-complete';
my %first_link;

sub entries {
  my ($path) = @_;
  opendir my $directory, $path or die "$path: $!\n";
  return grep { $_ ne '.' and $_ ne '..' } readdir $directory;
}

# Only for $unfinished and $complete, which hold nothing but the image's files.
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
  my ($device, $inode, $mode, $links) = lstat $from or die "$from: $!\n";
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
  copy_attributes($from, $to);
}

sub copy_attributes {
  my ($from, $to) = @_;
  my (undef, undef, $mode, undef, $user, $group, undef, undef, $accessed, $modified) = lstat $from or die "$from: $!\n";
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

# A volume's root cannot be renamed. So the complete copy is moved there entry by entry, which the next run resumes after a crash.
if ($name eq '') {
  my $has_source = $source ne '' && lstat($source) && -d _;
  unless (lstat $complete and -d _) {
    exit 0 if grep { $_ ne 'lost+found' and "/$_" ne $unfinished } entries('/');
    discard($unfinished);
    exit 0 unless $has_source;
    copy($source, $unfinished);
    syscall($syncfs, fileno $root) == 0 and rename $unfinished, $complete or die "$!\n";
  }
  lstat "/$_" or rename "$complete/$_", "/$_" or die "$_: $!\n" for entries($complete);
  copy_attributes($source, '/') if $has_source;
  discard($complete);
  utime((lstat $source)[8, 9], '/') if $has_source;
  syscall($syncfs, fileno $root) == 0 or die "$!\n";
  exit 0;
}

exit 0 if lstat "/$name";
$! == 2 or die "$!\n";
discard($unfinished);
if ($source ne '') { copy($source, $unfinished) }
else { mkdir $unfinished and chmod 0755, $unfinished or die "$!\n" }
syscall($syncfs, fileno $root) == 0 and rename $unfinished, "/$name" and syscall($syncfs, fileno $root) == 0 or die "$!\n";
