/** The target: three Kontiki nodes, and a client in their network. Steps 3 to 5 of migration.md. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { planSummary } from '../../../src/cli/migrate/plan-text.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import { nodesServing } from '../../../src/machinery/network/served-addresses.ts';
import { isConditionTrue } from '../../../src/machinery/objects/conditions.ts';
import { nodes, pods } from '../../../src/machinery/resources/resources.ts';
import type { AcmeDns } from '../../support/acme-dns.ts';
import { execute, type Lab } from '../../support/lab.ts';
import { healed } from '../postgres/mirrored-faults.ts';
import { type Data, type Kubectl, readData, rowsQuery } from './data.ts';
import { hostOf, ips, namespace, sites, wildcard } from './objects.ts';

export class Target {
  readonly #lab: Lab;
  /** The only CA that the client trusts. */
  readonly trustFile: string;
  readonly kubectl: Kubectl = (...words) => this.#lab.ok(['-n', namespace, ...words]);

  constructor(lab: Lab) {
    this.#lab = lab;
    this.trustFile = join(lab.dir, 'trusted.crt');
  }

  /** The argument of nsenter for the client's network namespace. */
  get lan(): string {
    return `--net=${new LabNetwork(this.#lab.state.id).bridgeFile}`;
  }

  async importFrom(dir: string): Promise<void> {
    const words = ['migrate', 'import', dir, ...sites.flatMap((site) => ['--built-in-ingress', site])];
    const plan: ReturnType<typeof planSummary> = JSON.parse(await this.#run('./kontiki', ...words, '--dry-run', '-o', 'json'));
    const classes = plan.volumes.map((volume) => volume.class);
    assert.equal(classes, ['mirrored', 'mirrored']);

    for (const command of plan.commands) await this.#run('sh', '-c', command);
    console.log(await this.#run('./kontiki', ...words, '--yes'));
  }

  /** Waits for what an administrator would check before the next reboot. */
  async healthy(): Promise<void> {
    await this.#eventually('three serving nodes, and all pods ready', async () => {
      const all = await this.#lab.request((client) => client.list(nodes));
      for (const site of sites) assert.is(nodesServing(ips[site], all.items).length, 3, `the nodes that serve ${site}`);

      const { items } = await this.#lab.request((client) => client.list(pods, { namespace }));
      const ready = items.filter((pod) => isConditionTrue(pod, 'Ready') && !pod.metadata.deletionTimestamp);
      const names = ready.map(({ metadata }) => metadata.labels?.app).join(' ');
      assert.is(names, 'db thumbnails uploads web web web', `ready: ${names}`);
    });
    await healed(this.#lab);
  }

  /** Waits for the pods, but the first response must be right. */
  async assertData(data: Data): Promise<void> {
    const psql = ['psql', `host=${ips.db} user=postgres connect_timeout=3`, '-Atc', rowsQuery];
    assert.is(await this.#lab.eventually("the database's address", () => this.#run('nsenter', this.lan, ...psql)), data.rows);
    assert.equal(await this.#lab.eventually('the pods with volumes', () => readData(this.kubectl)), data);
  }

  /** Each site has a certificate from `ca`, and answers only on its own address. */
  async assertSites(ca: string): Promise<void> {
    writeFileSync(this.trustFile, ca);
    for (const site of sites) {
      await this.#eventually(`the ${site} site`, async () => assert.is(await this.#statusOf(site, ips[site]), '200'));
      await this.#lab.prints(ips[site], ['-n', namespace, 'get', 'ingress', site, '-o', 'jsonpath={.status..ip}']);
    }

    assert.is(await this.#statusOf('internal', ips.public), '404');
    assert.is(await this.#statusOf('public', ips.internal), '404');
  }

  /** Follows "DNS-01 and wildcards" and "Take over a Secret from cert-manager" in certificates.md. */
  async takeOverCertificate(acme: AcmeDns): Promise<void> {
    const pairs = (values: object) => Object.entries(values).map((pair) => pair.join('='));
    const credentials = pairs(acme.credentials()).map((pair) => `--from-literal=${pair}`);
    await this.#lab.ok(['-n', 'kube-system', 'create', 'secret', 'generic', 'dns', ...credentials]);
    await this.kubectl('annotate', 'ingressclass', ...sites, ...pairs(acme.annotations('dns', `${namespace}=${wildcard}`)));

    // In this order, the controller does not wait five minutes to look at the Secret again.
    await this.kubectl('annotate', 'secret', 'wildcard', 'kontiki.io/acme-hosts=');
    await this.kubectl('annotate', 'ingress', ...sites, 'kubernetes.io/tls-acme=true');
  }

  #statusOf(site: string, ip: string): Promise<string> {
    const curl = ['curl', '--noproxy', '*', '-sSm', '10', '-o', '/dev/null', '-w', '%{http_code}', '--cacert', this.trustFile];
    return this.#run('nsenter', this.lan, ...curl, '--connect-to', `::${ip}:`, `https://${hostOf(site)}/`);
  }

  async #eventually(what: string, check: () => Promise<void>): Promise<void> {
    await this.#lab.eventually(what, () => check().then(() => true));
  }

  async #run(program: string, ...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await execute(program, words, { env: this.#lab.asAdministrator });
    assert.is(code, 0, `${words.join(' ')}: ${stdout}${stderr}`);
    return stdout;
  }
}
