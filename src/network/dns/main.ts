/**
 * The node's DNS process: `node main.ts '<JSON of DnsOptions>'`. It outlives the agent that starts it, so DNS works without one.
 * It writes a line to fd 3: `ready` and its listen addresses (DnsListener[]), or an error. It exits on SIGTERM.
 */
import { writeSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { FailingLoops } from '../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import { errorMessage } from '../../lib/errors.ts';
import { createLogger, type LogLevel } from '../../lib/logging/logger.ts';
import { systemRandom as random } from '../../lib/random.ts';
import { systemClock as clock } from '../../lib/time/clock.ts';
import { createHttpClient } from '../../machinery/client/http-client.ts';
import { Informer } from '../../machinery/client/informer.ts';
import { lastingFailures } from '../../machinery/diagnosis/failing-loops.ts';
import { nodes, serviceCidrs } from '../../machinery/resources/resources.ts';
import type { DnsListener } from '../pod/types.ts';
import { AnswerCache } from './cache.ts';
import { failureFileIntervalMs, writeDnsFailures } from './failure-file.ts';
import { Forwarder } from './forwarder.ts';
import { hostResolver, searchesIn, serversIn } from './host-resolver.ts';
import { DnsMetrics } from './metrics.ts';
import { Resolver } from './resolver.ts';
import { DnsServer } from './server.ts';
import { Zone } from './zone.ts';
import { nameInformers, syncNames, syncRanges } from './zone-sync.ts';

export interface DnsOptions {
  apiSocket: string;
  /** Listen addresses, at most one per IP family. */
  addresses: readonly string[];
  domain: string;
  resolvConf: string;
  /** Names with fixed addresses. */
  hosts: Record<string, string[]>;
  /** Upstream servers by suffix. */
  forward: Record<string, string[]>;
  /** Whether this node forwards the virtual IPs of Compose services. Default: true. */
  hasVirtualIps?: boolean;
  logLevel: LogLevel;
}

/** How long the host's server list is cached. */
const serversKeptMs = 5_000;

async function main(options: DnsOptions): Promise<void> {
  const { addresses, domain } = options;
  const failingLoops = new FailingLoops(clock);
  const logger = failingLoops.attach(createLogger('dns', options.logLevel));
  const client = createHttpClient({ socketPath: options.apiSocket, userAgent: 'kontiki-dns' });
  const zone = new Zone(domain, options);
  const stopping = new AbortController();
  const common = { client, clock, random, logger };
  const { services, slices } = nameInformers(common);
  const hosts = new Informer({ ...common, resource: nodes, networkOnly: true });
  const cidrs = new Informer({ ...common, resource: serviceCidrs });
  syncNames(zone, services, slices);
  syncRanges(zone, hosts, cidrs);
  for (const informer of [services, slices, hosts, cidrs]) void informer.start(stopping.signal);
  new RepeatingTask({
    health: undefined,
    clock,
    intervalMs: failureFileIntervalMs,
    run: () => writeDnsFailures(options.apiSocket, lastingFailures(failingLoops), clock.wallMs()),
    onError: (error) => logger.warn({ error }, 'failed to report the failing loops; retrying'),
  }).start();

  const metrics = new DnsMetrics();
  const outside = new Upstreams(options);
  await outside.reload();
  const resolver = new Resolver({
    metrics,
    zone,
    hosts: new Map<string, readonly string[]>([
      localhost,
      ...Object.entries(options.hosts).map(([name, ips]) => [plain(name), ips] as const),
    ]),
    cache: new AnswerCache(clock),
    searches: () => outside.searches,
    forwarder: new Forwarder({ clock, serversFor: (name) => outside.serversFor(name) }),
    random,
  });
  const servers = addresses.map((address) => new DnsServer({ address, resolver, metrics, logger }));
  process.on('SIGTERM', () => {
    stopping.abort(new Error('the DNS process is stopping'));
    for (const server of servers) server.close();
    process.exit(0);
  });
  await Promise.all([services.synced(stopping.signal), slices.synced(stopping.signal)]);
  const listeners = await Promise.all(
    addresses.map(async (address, index): Promise<DnsListener> => {
      const ports = await servers[index]!.listen();
      const scraped = (await metrics.serve(address)).address() as AddressInfo;
      return { address, ...ports, metrics: scraped.port };
    }),
  );
  writeSync(3, `ready ${JSON.stringify(listeners)}\n`);
}

/** Upstream servers do not resolve it (RFC 6761). */
const localhost: readonly [string, readonly string[]] = ['localhost', ['127.0.0.1', '::1']];

const plain = (name: string) => name.toLowerCase().replace(/\.$/, '');

/** Upstream servers and search domains, from the host's resolv.conf and the configuration. */
class Upstreams {
  readonly #options: DnsOptions;
  readonly #configured: { domain: string; servers: string[] }[];
  #known: { servers: string[]; searches: string[]; untilMs: number } | undefined;

  constructor(options: DnsOptions) {
    this.#options = options;
    this.#configured = Object.entries(options.forward).map(([domain, servers]) => ({ domain: plain(domain), servers }));
    this.#configured.sort((a, b) => b.domain.length - a.domain.length);
  }

  /** The pods' search domains, as last read. */
  get searches(): readonly string[] {
    return this.#known?.searches ?? [];
  }

  /** The configured servers with the longest matching suffix, otherwise the host's, but never this process itself. */
  async serversFor(name: string): Promise<readonly string[]> {
    const fitting = this.#configured.find(({ domain }) => name === domain || name.endsWith(`.${domain}`));
    return fitting ? fitting.servers : (await this.reload()).servers;
  }

  async reload() {
    if (this.#known && clock.monotonicMs() <= this.#known.untilMs) return this.#known;
    const { addresses, resolvConf } = this.#options;
    const { text } = await hostResolver(resolvConf);
    this.#known = {
      servers: serversIn(text).filter((server) => !addresses.includes(server)),
      searches: searchesIn(text).map(plain),
      untilMs: clock.monotonicMs() + serversKeptMs,
    };
    return this.#known;
  }
}

try {
  await main(JSON.parse(process.argv[2] ?? '') as DnsOptions);
} catch (error) {
  // The process's other output is not read.
  writeSync(3, `${errorMessage(error).replaceAll('\n', ' ')}\n`);
  process.exit(1);
}
