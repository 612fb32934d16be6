/** Orders against the real API, in simulated time. A new leader takes every step, and the test plays lego's pod. */
import 'reflect-metadata';
import * as x509 from '@peculiar/x509';
import { Orders } from '../../../../src/controllers/acme/orders.ts';
import { ControllerContext } from '../../../../src/controllers/context.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../../src/machinery/values/status.ts';
import type { WantedCertificate } from '../../../../src/routing/ingress/acme.ts';
import { orderIn, orderName, textIn } from '../../../../src/routing/ingress/acme-orders.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { testCa } from '../../api/certificates.ts';
import { testClient } from '../../api/test-client.ts';
import { acmeCa } from './acme-server.ts';

export const minute = 60_000;
export const day = 1_440 * minute;
export const system = { namespace: 'kube-system' };
export const tenant = { namespace: 'default' };
const { signer } = await testCa();

export async function world(challenge: 'dns-01' | 'http-01' = 'dns-01') {
  const client = await testClient();
  const ca = await acmeCa(undefined, 90 * day);
  const clock = new ManualClock();
  ca.control.nowMs = () => clock.wallMs();
  const { signal } = new AbortController();
  const context = new ControllerContext(
    { client, clock, random: systemRandom, logger: silentLogger, options: {} } as never,
    signal,
  );
  if (!(await ifFound(client.get(r.namespaces, 'kube-system'))))
    await client.create(r.namespaces, { metadata: { name: 'kube-system' } });
  await client.create(r.secrets, { metadata: { name: 'dns' }, data: { TOKEN: btoa('old') } }, system);

  const annotations = {
    'kontiki.io/acme-directory': ca.directory,
    'kontiki.io/acme-dns-provider': challenge === 'dns-01' ? 'rfc2136' : '',
    'kontiki.io/acme-dns-credentials': 'dns',
    'kontiki.io/acme-dns-names': 'default=**.test',
  };
  const wanted = new Map<string, WantedCertificate>();
  const jobs = async () => (await client.list(r.jobs, system)).items;
  const order = async (name: string) => orderIn(await ifFound(client.get(r.secrets, orderName(`default/${name}`), system)));

  async function settle(): Promise<void> {
    for (let round = 0; round < 4; round++) {
      const orders = new Orders(context);
      orders.wanted = wanted;
      for (const target of new Set([...(await orders.resume(signal)), ...wanted.keys()])) await orders.step(target, signal);
    }
  }

  async function want(secret: string, ...hosts: string[]): Promise<void> {
    const owner = { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name: secret, ...tenant } };
    wanted.set(`default/${secret}`, { ...tenant, secret, hosts, owner, ownerClass: { metadata: { annotations } } as never });
    await settle();
  }

  async function exit(secret: string, exitCode: number, message: string): Promise<void> {
    const { name } = (await order(secret))!.job!;
    const { metadata, spec } = await client.get(r.jobs, name, system);
    const ownerReferences = [{ apiVersion: 'batch/v1', kind: 'Job', name, uid: metadata.uid! }];
    await client.create(
      r.pods,
      { metadata: { ...spec!.template.metadata, name, ownerReferences }, spec: spec!.template.spec },
      system,
    );

    const initContainerStatuses = [{ name: 'lego', state: { terminated: { exitCode, message } } }];
    const status = { phase: exitCode ? 'Failed' : 'Succeeded', initContainerStatuses };
    await client.patch(r.pods, name, 'merge', { status }, { ...system, subresource: 'status' });
    await settle();
  }

  async function issue(secret: string): Promise<string> {
    const { publicKey } = new x509.Pkcs10CertificateRequest((await order(secret))!.job!.csr);
    const certificate = await x509.X509CertificateGenerator.create({
      publicKey,
      signingKey: signer.keys.privateKey as never,
      signingAlgorithm: { name: 'ECDSA', hash: 'SHA-256' },
      extensions: [new x509.AuthorityKeyIdentifierExtension('69885b6b')],
      notBefore: new Date(clock.wallMs()),
      notAfter: new Date(clock.wallMs() + 90 * day),
    });
    await exit(secret, 0, certificate.toString('pem'));
    return certificate.toString('pem');
  }

  async function pass(ms: number): Promise<void> {
    clock.stall(ms);
    await settle();
  }

  const stored = async (name: string) => textIn(await ifFound(client.get(r.secrets, name, tenant)), 'tls.crt');
  return {
    ca,
    clock,
    context,
    client,
    annotations,
    wanted,
    jobs,
    order,
    stored,
    settle,
    want,
    exit,
    issue,
    pass,
    [Symbol.dispose]: ca.close,
  };
}
