/** Cluster DNS compared with unbound: the same names and dnsperf queries, with the server on one CPU and dnsperf on another. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { nodeFlags } from '../src/network/dns/cluster-dns.ts';
import { run } from '../test/system/network/test-hosts.ts';

export interface DnsBench {
  netnsFile: string;
  dir: string;
  row: (...cells: string[]) => void;
  save: (name: string, text: string) => void;
}

export const nameCount = 1_000;
export const addressOf = (index: number) => `10.43.${index >> 8}.${index & 255}`;
const nameOf = (index: number) => `web-${index}.default.svc.cluster.local`;
const port = 5_353;

export async function measureDns({ netnsFile, dir, row, save }: DnsBench): Promise<void> {
  const names = Array.from({ length: nameCount }, (_, index) => index);
  save('queries', names.map((index) => `${nameOf(index)} A\n`).join(''));
  save(
    'unbound.conf',
    [
      'server:',
      ` interface: 127.0.0.1@${port}`,
      ...[
        ' do-daemonize: no',
        ' use-syslog: no',
        ' logfile: ""',
        ' chroot: ""',
        ' verbosity: 0',
        ' username: ""',
        ' num-threads: 1',
        ` directory: "${dir}"`,
      ],
      ` pidfile: "${join(dir, 'unbound.pid')}"`,
      ' local-zone: "cluster.local." static',
      ...names.map((index) => ` local-data: "${nameOf(index)}. 5 IN A ${addressOf(index)}"`),
    ].join('\n'),
  );
  const server = fileURLToPath(new URL('./dns-server.ts', import.meta.url));
  const contestants = [
    ['kontiki', [process.execPath, ...nodeFlags, server, String(port)]],
    ['unbound', ['unbound', '-c', join(dir, 'unbound.conf')]],
  ] as const;
  row('DNS on one CPU', 'answers a second', 'at 10,000 a second: mean', 'p99', 'most', 'lost');
  row('---', '---', '---', '---', '---', '---');
  for (const [name, command] of contestants) {
    const child = spawn('nsenter', [`--net=${netnsFile}`, 'taskset', '-c', '0', ...command], {
      stdio: 'ignore',
    });
    try {
      await answers(netnsFile, child);
      const client = ['taskset', '-c', '1', 'dnsperf', '-s', '127.0.0.1', '-p', String(port), '-d', join(dir, 'queries')];
      const ask = (...more: string[]) =>
        execFileSync('nsenter', [`--net=${netnsFile}`, ...client, ...more], { encoding: 'utf8', maxBuffer: 2 ** 26 });
      // Both warm up first.
      ask('-l', '3');
      const full = /Queries per second:\s+([\d.]+)/.exec(ask('-l', '5'))?.[1];
      // Prints a line per response, ending with its latency in seconds.
      const steady = ask('-l', '5', '-Q', '10000', '-v');
      const times = [...steady.matchAll(/^> NOERROR .* ([\d.]+)$/gm)].map((match) => Number(match[1])).sort((a, b) => a - b);
      const lost = /Queries lost:\s+(\d+)/.exec(steady)?.[1];
      const ms = (seconds = Number.NaN) => `${(seconds * 1_000).toFixed(2)} ms`;
      const mean = times.reduce((sum, seconds) => sum + seconds, 0) / times.length;
      const late = times[Math.floor(0.99 * times.length)];
      row(name, Math.round(Number(full)).toLocaleString('en'), ms(mean), ms(late), ms(times.at(-1)), String(lost));
    } finally {
      child.kill();
      if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
    }
  }
}

/** Resolves when the server answers. */
async function answers(netnsFile: string, child: ChildProcess): Promise<void> {
  for (const endMs = performance.now() + 15_000; performance.now() < endMs;) {
    if (child.exitCode !== null) throw new Error(`the server ended with code ${child.exitCode}`);
    const once = ['dnsperf', '-s', '127.0.0.1', '-p', String(port), '-n', '1', '-t', '1', '-d', '/dev/stdin'];
    const text = run('sh', '-c', `echo '${nameOf(1)} A' | nsenter --net=${netnsFile} ${once.join(' ')} 2>&1 || true`);
    if (/Queries completed:\s+1 /.test(text)) return;
  }
  throw new Error('the server does not answer');
}
