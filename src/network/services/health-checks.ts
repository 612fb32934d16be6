/** Responds to load balancer health checks, one port per Service: 200 if this node has ready pods of it, otherwise 503. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { Logger } from '../../lib/logging/logger.ts';
import type { HealthCheck } from './frontends.ts';

export class HealthChecks {
  readonly #logger: Logger;
  readonly #servers = new Map<number, Server>();
  #checks = new Map<number, HealthCheck>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Takes the complete list after every change. If another program holds a port, the next change tries it again. */
  async set(checks: readonly HealthCheck[]): Promise<void> {
    this.#checks = new Map(checks.map((check) => [check.port, check]));
    for (const [port, server] of this.#servers) if (!this.#checks.has(port)) this.#close(port, server);
    for (const port of this.#checks.keys()) if (!this.#servers.has(port)) await this.#listen(port);
  }

  close(): void {
    for (const [port, server] of this.#servers) this.#close(port, server);
  }

  async #listen(port: number): Promise<void> {
    const server = createServer((_, response) => {
      const { service, localEndpoints = 0 } = this.#checks.get(port) ?? {};
      response.writeHead(localEndpoints > 0 ? 200 : 503, {
        'content-type': 'application/json',
        'x-content-type-options': 'nosniff',
        'x-load-balancing-endpoint-weight': String(localEndpoints),
      });
      response.end(JSON.stringify({ service, localEndpoints, serviceProxyHealthy: true }));
    });
    server.maxConnections = 100;
    try {
      server.listen(port);
      await once(server, 'listening');
      this.#servers.set(port, server);
    } catch (error) {
      this.#logger.warn({ error, port }, "failed to serve a Service's healthCheckNodePort");
    }
  }

  #close(port: number, server: Server): void {
    this.#servers.delete(port);
    server.close();
    server.closeAllConnections();
  }
}
