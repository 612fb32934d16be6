# ledger-writer.pl PAGES PAUSE FILE…: writes 1, 2, 3 … to each file in turn, durably, until it is killed. Number N fills the page
# N * 7919 % PAGES. PAUSE: seconds between numbers.
use strict;
use warnings;
use Fcntl qw(O_WRONLY O_SYNC);

my ($pages, $pause, @paths) = @ARGV;
my @files = map { sysopen(my $file, $_, O_WRONLY | O_SYNC) or die "$_: $!\n"; $file } @paths;
for (my $number = 1; ; $number++) {
  for my $file (@files) {
    sysseek($file, $number * 7919 % $pages * 4096, 0);
    syswrite($file, pack('V', $number) x 1024) == 4096 or die "write: $!\n";
  }
  select(undef, undef, undef, $pause);
}
