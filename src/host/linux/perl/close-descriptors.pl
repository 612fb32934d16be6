# Closes all file descriptors from FIRST on, and becomes the command.
#   perl close-descriptors.pl FIRST COMMAND ARGUMENT…
use strict;

my ($first, @command) = @ARGV;

opendir(my $directory, '/proc/self/fd') or die "/proc/self/fd: $!\n";
my @descriptors = grep { /^\d+$/ && $_ >= $first } readdir $directory;
closedir $directory;

for my $descriptor (@descriptors) {
  # The list includes the directory's own descriptor, which is closed by now.
  open(my $handle, '<&=', $descriptor) or next;
  close $handle;
}

# It was set for this program only: spawn.ts.
delete $ENV{PERL_SKIP_LOCALE_INIT};
exec { $command[0] } @command or print {*STDERR} "$command[0]: $!\n";
exit 127;
