/** Kontiki's DNS process and CoreDNS. Both watch one API server, which runs in this process. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { kinds } from '../../../src/api/kinds/index.ts';
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import { nodeFlags } from '../../../src/network/dns/cluster-dns.ts';
import type { DnsOptions } from '../../../src/network/dns/main.ts';
import { until } from '../../support/until.ts';
import { resourceOf } from '../../unit/api/admission-objects.ts';
import { type ListeningApi, listeningApi } from '../../unit/api/listening.ts';
import { ask, type Target } from './client.ts';
import { corednsIp, dir } from './namespaces.ts';

export interface DnsServer extends Target {
  pid: number;
}

/** The addresses of upstream servers. */
export interface Forwarding {
  usual: string;
  byDomain: Record<string, string[]>;
}

const corednsPort = 1_053;
const apiSocket = join(dir, 'api.sock');

export async function startApi(objects: readonly KubeObject[]): Promise<ListeningApi> {
  const listening = await listeningApi({ kinds, serviceCidr: '10.43.0.0/16,fd43::/112' });
  await listening.api.listenSocket(apiSocket, { name: 'system:node:n1', groups: ['system:nodes'] });

  const client = listening.api.client();
  for (const object of objects) {
    const { namespace } = object.metadata;
    await client.create(resourceOf(object.kind!), object, namespace ? { namespace } : {});
  }
  return listening;
}

export async function startKontiki(
  { usual, byDomain }: Forwarding,
  checkout = join(import.meta.dirname, '../../..'),
): Promise<DnsServer> {
  const resolvConf = join(dir, 'resolv.conf');
  writeFileSync(resolvConf, `nameserver ${usual}\n`);
  const address = '127.0.0.1';
  const options: DnsOptions = {
    apiSocket,
    addresses: [address],
    domain: 'cluster.local',
    resolvConf,
    hosts: {},
    forward: byDomain,
    logLevel: 'warn',
  };

  const args = [...nodeFlags, join(checkout, 'src/network/dns/main.ts'), JSON.stringify(options)];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 2, 2, 'pipe'] });
  const line = String(await Promise.race([once(child.stdio[3]!, 'data'), once(child, 'exit')]));
  if (!line.startsWith('ready ')) throw new Error(`the DNS process did not start: ${line}`);

  const server = { pid: child.pid!, ...JSON.parse(line.slice('ready '.length))[0] };
  // It is ready before it has the Service CIDR, whose addresses it then denies itself.
  await until(async () => (await ask(server, { name: '0.0.43.10.in-addr.arpa', type: 'PTR' })).aa === 'true');
  return server;
}

/** With the Corefile of kubeadm, but for `policy sequential`: Kontiki keeps the order of resolv.conf. */
export async function startCoreDns(
  program: string,
  { port, issuer, admin }: ListeningApi,
  { usual, byDomain }: Forwarding,
): Promise<DnsServer> {
  const files = Object.entries({ cert: admin.cert, key: admin.key, ca: issuer.ca }).map(([name, text]) => {
    writeFileSync(join(dir, name), text);
    return join(dir, name);
  });
  const block = (zone: string, servers: string[], more = '') => `${zone}:${corednsPort} {
    ${more}
    forward . ${servers.join(' ')} {
      policy sequential
    }
    cache 30
    loadbalance
  }`;
  const kubernetes = `ready 127.0.0.1:8181
    kubernetes cluster.local in-addr.arpa ip6.arpa {
      endpoint https://127.0.0.1:${port}
      tls ${files.join(' ')}
      pods insecure
      fallthrough in-addr.arpa ip6.arpa
    }`;
  const blocks = [
    block('.', [usual], kubernetes),
    ...Object.entries(byDomain).map(([domain, servers]) => block(domain, servers)),
  ];
  writeFileSync(join(dir, 'Corefile'), blocks.join('\n'));

  const child = spawn(program, ['-quiet', '-conf', join(dir, 'Corefile')], { stdio: ['ignore', 'ignore', 2] });
  const server = { pid: child.pid!, address: corednsIp, udp: corednsPort, tcp: corednsPort };
  await until('CoreDNS is ready', async () => {
    if (child.exitCode !== null) throw new Error('CoreDNS has exited; its errors are above');
    // Nothing listens at first.
    const response = await fetch('http://127.0.0.1:8181/ready').catch(() => undefined);
    return response?.ok && (await ask(server, { name: 'cluster.local', type: 'SOA', tcp: true })).code === 'NOERROR';
  });
  return server;
}
