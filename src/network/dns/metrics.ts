/** DNS metrics under CoreDNS's names, for its dashboards. Served on port 9153 of the cluster DNS address, like CoreDNS. */
import { createServer, type Server } from 'node:http';
import { dnsMetrics } from '../../machinery/metrics/declarations.ts';
import { Distribution } from '../../machinery/metrics/distribution.ts';
import { family, headOf, metricsType } from '../../machinery/metrics/text.ts';
import { codeOf, codes } from './message.ts';

const seconds = [
  0.00025, 0.0005, 0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128, 0.256, 0.512, 1.024, 2.048, 4.096, 8.192,
];
const codeNames = Object.keys(codes);
const server = 'server="dns://:53"';
const labels = `${server},zone="."`;

export class DnsMetrics {
  readonly #durations = new Distribution(seconds);
  readonly #codes = new Float64Array(16);
  readonly #cache = { hits: 0, misses: 0 };
  readonly #requests = { udp: 0, tcp: 0 };

  answered(answer: Buffer, protocol: 'udp' | 'tcp', tookMs: number): void {
    this.#requests[protocol]++;
    const code = codeOf(answer);
    this.#codes[code] = (this.#codes[code] as number) + 1;
    this.#durations.observe(tookMs / 1_000);
  }

  /** Counts a cache lookup for an external name. */
  cached(found: boolean): void {
    this.#cache[found ? 'hits' : 'misses']++;
  }

  text(): string {
    const requests = Object.entries(this.#requests).map(([protocol, count]) => [`${labels},proto="${protocol}"`, count] as const);
    const responses = [...this.#codes].flatMap((count, code) =>
      count > 0 ? [[`${labels},rcode="${codeNames[code] ?? code}"`, count] as const] : [],
    );
    const duration = dnsMetrics.coredns_dns_request_duration_seconds;
    return [
      family(dnsMetrics.coredns_dns_requests_total, requests),
      family(dnsMetrics.coredns_dns_responses_total, responses),
      headOf(duration),
      this.#durations.lines(duration, labels),
      family(dnsMetrics.coredns_cache_hits_total, [[server, this.#cache.hits]]),
      family(dnsMetrics.coredns_cache_misses_total, [[server, this.#cache.misses]]),
    ].join('');
  }

  /** Serves the metrics, by default on a free port. */
  async serve(host: string, port = 0): Promise<Server> {
    const server = createServer((request, response) => {
      if (request.method !== 'GET' || request.url !== '/metrics') response.writeHead(404).end();
      else response.writeHead(200, { 'content-type': metricsType }).end(this.text());
    });
    await new Promise<void>((resolve, reject) => server.once('error', reject).listen({ host, port }, resolve));
    return server;
  }
}
