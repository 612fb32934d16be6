# Makes file system calls for the agent or the daemon, one at a time. It may block forever: ../file-systems/file-calls.ts.
# Messages are lists of strings, as the executor's are. A request is ROUTE CALL ARGUMENT…, where ROUTE is the path that the call will
# walk. The reply is `link ROUTE` if that has a symlink, and the call is not made. Otherwise it is `done RESULT…` or `failed ERRNO`.
use 5.012;    # Implies strict without loading it.
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $AT_FDCWD = -100;
my $EEXIST = 17;
my $EINVAL = 22;
my $ELOOP = 40;
my $ENOTDIR = 20;
my $MS_BIND = 0x1000;
my $O_CREAT = 0x40;
my $O_EXCL = 0x80;
my $O_NONBLOCK = 0x800;
my $O_PATH = 0x200000;
my $O_WRONLY = 1;
my $PR_SET_PDEATHSIG = 1;
my $SIGKILL = 9;
my $STATX_ALL = 0xfff;
my $S_IFLNK = oct('120000');
my $S_IFMT = oct('170000');
my $S_IRUSR = oct('400');
my $S_IRWXU = oct('700');
my $S_IWUSR = oct('200');

my ($prctl, $statx, $statfs, $fsync, $mount, $O_NOFOLLOW) =
  map { $_ + 0 } named_arguments(qw(prctl statx statfs fsync mount O_NOFOLLOW));

sub fail { die(($_[0] // $! + 0) . "\n") }

sub path_of { return '/proc/self/fd/' . fileno $_[0] }

sub open_as {
  my ($path, $flags, $mode) = @_;
  sysopen(my $handle, $path, $flags, $mode // 0) or fail();
  return $handle;
}

# Follows no symlink below the root, since a pod may insert one at any moment.
sub open_inside {
  my ($root, $path) = @_;
  my $handle = open_as($root, $O_PATH);
  for my $name (grep { length } split m{/}, $path) {
    $handle = open_as(path_of($handle) . "/$name", $O_PATH | $O_NOFOLLOW);
    my $mode = (stat $handle)[2] // fail();
    fail($ELOOP) if ($mode & $S_IFMT) == $S_IFLNK;
  }
  return $handle;
}

sub sync_handle { syscall($fsync, fileno $_[0]) == 0 or fail() }

sub stat_path {
  my ($path, $flags) = @_;
  my $output = "\0" x 256;
  syscall($statx, $AT_FDCWD, $path, $flags + 0, $STATX_ALL, $output) == 0 or fail();
  return $output;
}

sub stat_file_system {
  my ($path) = @_;
  my $output = "\0" x 120;
  syscall($statfs, $path, $output) == 0 or fail();
  return $output;
}

sub list_names {
  my ($path, $count_max) = @_;
  opendir(my $directory, $path) or fail();

  my @names;
  while (@names < $count_max) {
    # Only errno tells an error from the end, and a short list would look like deleted files.
    $! = 0;
    my $name = readdir $directory;
    fail() if !defined $name && $!;
    last if !defined $name;
    push @names, $name if $name ne '.' && $name ne '..';
  }
  return @names;
}

sub read_file {
  my ($root, $path, $bytes_max) = @_;
  my $found = open_inside($root, $path);
  stat $found or fail();
  -f _ or fail($EINVAL);

  my $file = open_as(path_of($found), $O_NONBLOCK);
  my $content = '';
  while (length $content <= $bytes_max) {
    my $count = sysread($file, $content, 65536, length $content) // fail();
    last if $count == 0;
  }
  return $content;
}

sub make_directories {
  my ($path, $mode) = @_;
  while ($path =~ m{[^/]+}g) {
    my $directory = substr $path, 0, pos $path;
    -d $directory or mkdir $directory, $mode or $! == $EEXIST or fail();
  }
  stat $path or fail();
  -d _ or fail($EEXIST);
  return;
}

sub make_inside {
  my ($root, $parent, $name, $mode) = @_;
  my $opened = open_inside($root, $parent);
  mkdir path_of($opened) . "/$name", $S_IRWXU or fail();

  my $made = open_inside(path_of($opened), $name);
  -d $made or fail($ENOTDIR);
  chmod $mode, path_of($made) or fail();
  return;
}

sub create_file {
  my ($path, $mode) = @_;
  open_as($path, $O_WRONLY | $O_CREAT | $O_NONBLOCK, $mode);
  return;
}

sub replace_file {
  my ($path, $temporary, $directory, $content, $uid, $gid, $mode) = @_;
  my $file = open_as($temporary, $O_WRONLY | $O_CREAT | $O_EXCL, $S_IRUSR | $S_IWUSR);
  my $is_replaced = eval {
    substr($content, 0, syswrite($file, $content) // fail(), '') while length $content;
    chown $uid, $gid, $file and chmod $mode, $file or fail();
    sync_handle($file);
    rename $temporary, $path or fail();
  };
  if (!$is_replaced) {
    unlink $temporary;
    die $@;
  }

  sync_handle(open_as($directory, 0));
  return;
}

sub bind_inside {
  my ($root, $path, $target) = @_;
  my $opened = open_inside($root, $path);
  my ($source, $none) = (path_of($opened), '');
  syscall($mount, $source, $target, $none, $MS_BIND, 0) == 0 or fail();
  return;
}

my %calls = (
  bind => \&bind_inside,
  create => \&create_file,
  mkdir => \&make_directories,
  mkdirat => \&make_inside,
  read => \&read_file,
  readdir => \&list_names,
  readlink => sub { readlink($_[0]) // fail() },
  replace => \&replace_file,
  stat => \&stat_path,
  statfs => \&stat_file_system,
);

# Returns the route with its first symlink resolved, or nothing if it has none.
sub follow_link {
  my ($route) = @_;
  while ($route =~ m{[^/]+}g) {
    my ($start, $end) = ($-[0], $+[0]);
    my $target = readlink substr $route, 0, $end;
    next if !defined $target && $! == $EINVAL;
    # The call reports other errors.
    return if !defined $target;
    return (index($target, '/') == 0 ? '' : substr $route, 0, $start) . $target . substr $route, $end;
  }
  return;
}

sub handle_request {
  my ($route, $call, @arguments) = @_;
  my $followed = follow_link($route);
  return ('link', $followed) if defined $followed;

  my @reply = eval { ('done', $calls{$call}->(@arguments)) };
  return @reply ? @reply : ('failed', $@);
}

sub reply { print pack('N/a*', pack('(N/a*)*', @_)) }

# A blocked process would not see its input close.
syscall($prctl, $PR_SET_PDEATHSIG, $SIGKILL) == 0 or die "prctl: $!\n";
# Signals to the whole service are meant for the parent.
$SIG{$_} = 'IGNORE' for qw(HUP INT TERM);
$| = 1;

reply('ready');
while (read(STDIN, my $header, 4) == 4) {
  my $size = unpack 'N', $header;
  read(STDIN, my $request, $size) == $size or last;
  reply(handle_request(unpack '(N/a*)*', $request));
}
