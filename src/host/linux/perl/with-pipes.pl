# Replaces its standard streams with pipes, and becomes the command once its parent has opened their other ends through /proc.
# Descriptor 3 is a socket to the parent: src/host/linux/processes/piped-process.ts.
#   perl with-pipes.pl HAS-INPUT COMMAND ARGUMENT…
use 5.012;    # Implies strict without loading it.

my ($has_input, @command) = @ARGV;
open(my $parent, '+<&=', 3) or die "descriptor 3: $!\n";

for my $stream ($has_input ? \*STDIN : (), \*STDOUT, \*STDERR) {
  pipe(my $reader, my $writer) or die "pipe: $!\n";
  ($stream == \*STDIN ? open($stream, '<&', $reader) : open($stream, '>&', $writer)) or die "dup: $!\n";
}

syswrite($parent, "\n") and sysread($parent, my $response, 1) or exit 1;
close $parent;

exec { $command[0] } @command or print {*STDERR} "$command[0]: $!\n";
exit 127;
