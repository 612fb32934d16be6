# A CNI plugin that calls the agent to connect a pod. The agent disconnects pods by itself, so DEL has nothing to do.
use strict;
use warnings;
use Socket;

my $command = $ENV{CNI_COMMAND} // '';
my $configuration = do { local $/; <STDIN> } // '';

if ($command eq 'VERSION') {
  print '{"cniVersion":"1.0.0","supportedVersions":["0.3.1","0.4.0","1.0.0"]}';
  exit 0;
}
exit 0 if $command ne 'ADD';

sub fail {
  my ($why) = @_;
  $why =~ s/(["\\])/\\$1/g;
  $why =~ s/[\x00-\x1f]+/ /g;
  print qq({"cniVersion":"1.0.0","code":11,"msg":"$why"});
  exit 1;
}

my ($path) = $configuration =~ /"agentSocket"\s*:\s*"([^"]+)"/ or fail('the network configuration has no agentSocket');
my ($uid) = ($ENV{CNI_ARGS} // '') =~ /(?:^|;)K8S_POD_UID=([^;]+)/ or fail('K8S_POD_UID is missing from CNI_ARGS');

# The agent may be restarting.
my $socket;
for my $try (1 .. 50) {
  socket($socket, PF_UNIX, SOCK_STREAM, 0) or fail("socket: $!");
  last if connect($socket, pack_sockaddr_un($path));
  fail("cannot connect to the Kontiki agent at $path: $!") if $try == 50;
  select(undef, undef, undef, 0.2);
}

sub encoded { my ($text) = @_; $text =~ s/([^\w.-])/sprintf('%%%02X', ord $1)/ge; return $text }
my $query = join '&', 'netns=' . encoded($ENV{CNI_NETNS} // ''), 'device=' . encoded($ENV{CNI_IFNAME} // 'eth0');
my $request = "POST /pod-network/" . encoded($uid) . "?$query HTTP/1.0\r\nHost: agent\r\nContent-Length: 0\r\n\r\n";
send($socket, $request, 0) == length $request or fail("send: $!");
my $response = do { local $/; <$socket> } // '';
my ($head, $body) = split /\r\n\r\n/, $response, 2;
fail('the Kontiki agent closed the connection') unless defined $body;
if ($head !~ m{^HTTP/1\.\d 200 }) {
  my ($why) = $body =~ /"message"\s*:\s*"((?:[^"\\]|\\.)*)"/;
  fail($why // $body);
}
print $body;
