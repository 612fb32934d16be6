/** One build's node, inside the namespaces of one-node/turn.sh. Prints its figures as JSON. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { globSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { testCa } from '../../test/unit/api/certificates.ts';
import { median } from '../measure.ts';
import { launch } from '../one-node/contestants.ts';
import type { Figure } from '../one-node/types.ts';
import { until } from '../one-node/waiting.ts';
import { startKontiki } from '../pulls/runtimes.ts';
import { createNodeSite, createSite, host, rollOut, writeSiteImage } from './site.ts';
import { applicationPort, compareUploads, uploadHost } from './uploads.ts';

const run = promisify(execFile);
const nodeIp = '10.99.0.1';
const clients = 16;

interface Proxy {
  http: number;
  https: number;
  /** Its first process. */
  pid: number;
}

interface Load {
  name: string;
  scheme: 'http' | 'https';
  flags: string[];
}

const loads: Load[] = [
  { name: 'HTTP', scheme: 'http', flags: [] },
  { name: 'HTTP POST', scheme: 'http', flags: ['-s', 'post.lua'] },
  { name: 'HTTPS', scheme: 'https', flags: [] },
  { name: 'HTTPS without keep-alive', scheme: 'https', flags: ['-H', 'Connection: close'] },
];

async function connectionsSoFar(ip: string, port: number): Promise<number> {
  const request = get({ host: ip, port, path: '/connection', headers: { host }, agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return Number(await text(response));
}

/** The CPU time of a process and its children. */
function cpuUs(pid: number): number {
  const threads = globSync(`/proc/${pid}/task/*/schedstat`).map((file) => Number.parseInt(readFileSync(file, 'utf8'), 10) / 1e3);
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean).map(Number);
  return [...threads, ...children.map(cpuUs)].reduce((sum, us) => sum + us, 0);
}

/** With haproxy's defaults, and the pod in its configuration file. */
async function startPlain(podIp: string, pem: string): Promise<Proxy> {
  writeFileSync('plain.pem', pem);
  const config = `global
  maxconn 1000
defaults
  mode http
  timeout connect 2s
  timeout client 60s
  timeout server 60s
  option forwardfor
listen web
  bind *:8080
  bind *:8443 ssl crt plain.pem
  server pod ${podIp}:80
`;
  writeFileSync('plain.cfg', config);
  const { pid } = launch('haproxy', '-db -f plain.cfg');
  await until(() => connectionsSoFar(nodeIp, 8080));
  return { http: 8080, https: 8443, pid: pid! };
}

async function measure(proxy: Proxy, { scheme, flags }: Load, podIp: string) {
  const connectionsBefore = await connectionsSoFar(podIp, 80);
  const beforeUs = cpuUs(proxy.pid);
  const url = `${scheme}://${host}:${proxy[scheme]}/`;
  const { stdout } = await run('wrk', ['-t1', `-c${clients}`, '-d1', '-H', `Host: ${host}`, ...flags, url]);
  const usedUs = cpuUs(proxy.pid) - beforeUs;
  const connections = (await connectionsSoFar(podIp, 80)) - connectionsBefore - 1;

  const count = Number(/(\d+) requests in/.exec(stdout)?.[1]);
  if (!count || /Non-2xx|Socket errors/.test(stdout)) throw new Error(`requests failed: ${stdout}`);
  return {
    us: usedUs / count,
    connections: (100 * connections) / count,
    rate: Number(/Requests\/sec:\s+(\S+)/.exec(stdout)?.[1]),
  };
}

async function compare(ingress: Proxy, plain: Proxy, load: Load, podIp: string, count: number): Promise<Figure[]> {
  const measureBoth = async () => ({ own: await measure(ingress, load, podIp), plain: await measure(plain, load, podIp) });
  // The first round only warms up.
  const rounds = [await measureBoth()];
  for (let round = 0; round < count; round++) rounds.push(await measureBoth());

  const figure = (what: string, of: (round: (typeof rounds)[number]) => number): Figure => ({
    what: `${load.name}: ${what}`,
    value: median(rounds.slice(1).map(of)),
  });
  return [
    // Ratios use adjacent measurements, since the host may have other load.
    figure("CPU time, of the plain haproxy's", ({ own, plain }) => own.us / plain.us),
    figure('CPU time per request, µs', ({ own }) => own.us),
    figure('the same, plain', ({ plain }) => plain.us),
    figure('connections per 100 requests', ({ own }) => own.connections),
    figure('the same, plain', ({ plain }) => plain.connections),
    figure('requests per second', ({ own }) => own.rate),
    figure('the same, plain', ({ plain }) => plain.rate),
  ];
}

const [launcher = '', rounds, hosts, traefik = ''] = process.argv.slice(2);
const client = (await startKontiki(launcher)).client!;
writeSiteImage('site.tar');
await run(launcher, ['image', 'import', resolve('site.tar'), '--config', 'kontiki.yaml']);

// wrk takes the TLS server name from the URL.
writeFileSync('hosts', `127.0.0.1 localhost\n${nodeIp} ${host}\n`);
await run('mount', ['--bind', 'hosts', '/etc/hosts']);

const certificate = await (await testCa()).issue(`CN=${host}`, [host]);
await createSite(client, certificate, Number(hosts));
await until(() => connectionsSoFar(nodeIp, 80));
const podIp = await rollOut(client);

const { pid } = JSON.parse(readFileSync('data/agent/ingress.json', 'utf8')) as { pid: number };
const pem = `${certificate.key}\n${certificate.cert}`;
const plain = await startPlain(podIp, pem);
writeFileSync('post.lua', "wrk.method, wrk.body = 'POST', 'amount=10'");
const figures: Figure[] = [];
for (const load of loads) figures.push(...(await compare({ http: 80, https: 443, pid }, plain, load, podIp, Number(rounds))));

await createNodeSite(client, uploadHost, nodeIp, applicationPort);
figures.push(...(await compareUploads(nodeIp, pem, traefik, Math.min(Number(rounds), 3))));

writeSync(1, JSON.stringify(figures));
// The node and the other proxies end with the namespaces.
process.exit();
