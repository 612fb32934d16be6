# Prepares the volume replication process, and becomes it.
#   perl replication-launcher.pl prctl=… threads=… -- COMMAND ARGUMENT…
use strict;
require(__FILE__ =~ s{[^/]+$}{shared/arguments.pl}r);

my $PR_SET_IO_FLUSHER = 57;

my ($prctl, $threads) = named_arguments(qw(prctl threads));
my @command = @ARGV;

$ENV{UV_THREADPOOL_SIZE} = $threads;
# Large buffers return to the kernel as soon as they are freed. Those of a batch of writes are reused, since fresh pages cost a fault each.
$ENV{MALLOC_MMAP_THRESHOLD_} = 1 << 20;
$ENV{MALLOC_TRIM_THRESHOLD_} = 8 << 20;
$ENV{MALLOC_ARENA_MAX} = 2;

# Its allocations must never wait for I/O that it serves, and the OOM killer must spare it. Some hosts forbid these settings.
syscall($prctl + 0, $PR_SET_IO_FLUSHER, 1, 0, 0, 0);
if (open(my $score, '>', '/proc/self/oom_score_adj')) {
  print {$score} '-999';
  close $score;
}

exec { $command[0] } @command or die "$command[0]: $!\n";
