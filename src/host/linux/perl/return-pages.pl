# Pages out a process's file-backed code, which it faults in again on demand. That is a quarter of a started Node.js. Pages shared with
# other processes stay.
use strict;
use warnings;
no warnings 'portable';    # Addresses have 64 bits.
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $MADV_PAGEOUT = 21;

my ($pid, $pidfd_open, $process_madvise) = map { $_ + 0 } named_arguments(qw(pid pidfd_open process_madvise));

my $process = syscall($pidfd_open, $pid, 0);
die "process $pid: $!\n" if $process < 0;

open my $maps, '<', "/proc/$pid/maps" or die "the memory of process $pid: $!\n";
while (<$maps>) {
  my ($from, $to) = m{^([0-9a-f]+)-([0-9a-f]+) r-.. \S+ \S+ \d+\s+/} or next;
  my $range = pack 'QQ', hex $from, hex($to) - hex $from;
  die "process_madvise: $!\n" if syscall($process_madvise, $process, $range, 1, $MADV_PAGEOUT, 0) < 0;
}
