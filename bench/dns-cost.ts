/** CPU time per query of the DNS process and of CoreDNS: `dns-cost [--other CHECKOUT] [--queries N] [--rounds N]`. */
import { createSocket } from 'node:dgram';
import { parseArgs } from 'node:util';
import { seededRandom } from '../src/lib/random.ts';
import { encodeQuery, type Query } from '../test/system/dns-oracle/client.ts';
import { World } from '../test/system/dns-oracle/generator.ts';
import { prepareNamespaces, runIsolated } from '../test/system/dns-oracle/namespaces.ts';
import { type DnsServer, startApi, startCoreDns, startKontiki } from '../test/system/dns-oracle/servers.ts';
import { startUpstreams } from '../test/system/dns-oracle/upstreams.ts';
import { cpuNs } from './process-usage.ts';

const inFlight = 16;
let nonce = 0;

/** Resolves when all are answered. Loopback loses none of so few. */
async function send({ address, udp }: DnsServer, count: number, next: () => Query): Promise<void> {
  const socket = createSocket('udp4');
  let [sent, answered] = [0, 0];
  const sendNext = () => sent++ < count && socket.send(encodeQuery(next()), udp, address);
  await new Promise<void>((resolve) => {
    socket.on('message', () => (++answered === count ? resolve() : sendNext()));
    for (let index = 0; index < inFlight; index++) sendNext();
  });
  socket.close();
}

async function measure(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      other: { type: 'string' },
      queries: { type: 'string', default: '10000' },
      rounds: { type: 'string', default: '3' },
    },
  });
  prepareNamespaces();
  const { objects } = new World(seededRandom(1), 1);
  const api = await startApi(objects);
  const upstreams = await startUpstreams();
  const servers = {
    Kontiki: await startKontiki(upstreams),
    ...(values.other && { other: await startKontiki(upstreams, values.other) }),
    CoreDNS: await startCoreDns(positionals[0]!, api, upstreams),
  };

  const headless = `s1.${objects.find(({ kind }) => kind === 'Service')!.metadata.namespace}.svc.cluster.local`;
  const edns = { bytes: 1_232 };
  const loads: Record<string, () => Query> = {
    'a cluster IP': () => ({ name: 'kubernetes.default.svc.cluster.local', type: 'A' }),
    'a new missing name': () => ({ name: `n${nonce++}.default.svc.cluster.local`, type: 'A' }),
    'ten pods': () => ({ name: headless, type: 'A', edns }),
    'an ExternalName': () => ({ name: 'to-ok.default.svc.cluster.local', type: 'A' }),
    'a cached external name': () => ({ name: 'www.ok.example', type: 'A' }),
    'a new external name': () => ({ name: `n${nonce++}.ok.example`, type: 'A' }),
  };

  const row = (...cells: string[]) => console.log(`| ${cells.join(' | ')} |`);
  row('µs of CPU per query', ...Object.keys(servers));
  row('---', ...Object.keys(servers).map(() => '---'));
  const count = Number(values.queries);
  for (const [load, next] of Object.entries(loads)) {
    // The least of the rounds, of which the first warms up.
    const least = new Map<DnsServer, number>();
    for (let round = 0; round < Number(values.rounds); round++) {
      for (const server of Object.values(servers) as DnsServer[]) {
        const beforeNs = cpuNs(server.pid);
        await send(server, count, next);
        const micros = (cpuNs(server.pid) - beforeNs) / count / 1_000;
        least.set(server, Math.min(micros, least.get(server) ?? micros));
      }
    }
    row(load, ...[...least.values()].map((micros) => micros.toFixed(1)));
  }
  process.exit();
}

if (process.pid === 1) await measure();
else process.stdout.write(await runIsolated(import.meta.filename, ...process.argv.slice(2)));
