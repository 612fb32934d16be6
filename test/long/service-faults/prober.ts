/**
 * One node's clients: connects to each target repeatedly, and prints a JSON line for each failure and for the first success.
 * Arguments: the DNS server, the timeout in ms, then NAME=HOST:PORT for each target. Host names are resolved on each attempt.
 */
import { Resolver } from 'node:dns/promises';
import { connect, isIP } from 'node:net';

const [server = '', timeoutMs, ...targets] = process.argv.slice(2);
const resolver = new Resolver({ timeout: 500, tries: 6 });
resolver.setServers([server]);
const pauseMs = 150;

function reach(host: string, port: number): Promise<string> {
  return new Promise((resolve) => {
    let text = '';
    const socket = connect({ host, port, timeout: Number(timeoutMs) }, () => socket.write('GET / HTTP/1.0\r\n\r\n'));
    socket.on('data', (data) => {
      text += data;
    });
    socket.on('timeout', () => {
      const phase = socket.connecting ? 'connect' : 'read';
      socket.destroy(new Error(`${phase} from port ${socket.localPort} timed out`));
    });
    socket.on('error', (error) => resolve(`! ${error.message}`));
    socket.on('end', () => resolve(text.trim() || '! no answer'));
  });
}

const addressOf = async (host: string) => (isIP(host) ? host : ((await resolver.resolve4(host))[0] as string));

async function probeForever(name: string, host: string, port: number): Promise<never> {
  let isReached = false;
  for (;;) {
    const startMs = Date.now();
    const response = await addressOf(host).then(
      (ip) => reach(ip, port),
      (error: Error) => `! ${error.message}`,
    );
    const problem = response.startsWith('!') ? response.slice(2) : undefined;
    if (problem || !isReached) console.log(JSON.stringify({ name, fromMs: startMs, toMs: Date.now(), problem }));
    isReached ||= !problem;
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

for (const target of targets) {
  const [name = '', location = ''] = target.split('=');
  const colon = location.lastIndexOf(':');
  void probeForever(name, location.slice(0, colon), Number(location.slice(colon + 1)));
}
