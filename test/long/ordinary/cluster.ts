/** The cluster, installed with the commands of docs/user. No node has a configuration file. */
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { exampleAccount } from '../../support/registry.ts';
import { account } from '../../system/buckets/servers.ts';
import { eventually, shell } from './commands.ts';
import { addresses, receiverUrl, registryHost, s3Endpoint } from './lan.ts';
import { Server } from './server.ts';
import { User } from './user.ts';

const teams = ['shop', 'web'];

/** The first line of a page of the manual that starts with these words. */
function documented(page: string, start: string): string {
  const lines = readFileSync(join(import.meta.dirname, '../../../docs/user', page), 'utf8').split('\n');
  const command = lines.find((line) => line.startsWith(start));
  if (!command) throw new Error(`docs/user/${page} has no command "${start}"`);
  return command;
}

export class Cluster {
  readonly admin = new User('admin');
  readonly servers: Server[] = [];

  get liveServers(): Server[] {
    return this.servers.filter(({ isOn }) => isOn);
  }

  ownerOf(namespace: string): User {
    return teams.includes(namespace) ? new User(namespace) : this.admin;
  }

  /** Runs a script as root on a node. */
  onNode(script: string): Promise<string> {
    return this.liveServers[0]!.run(script);
  }

  async serverOf(namespace: string, app: string): Promise<Server> {
    const [pod] = await this.admin.list<Pod>(`/api/v1/namespaces/${namespace}/pods?labelSelector=app=${app}`);
    const server = this.servers.find(({ name }) => name === pod?.spec?.nodeName);
    if (!server) throw new Error(`${app} is on no node`);
    return server;
  }

  /** With its ports open, by docs/user/firewall.md. */
  async addServer(): Promise<Server> {
    const server = await this.#addEmptyServer();
    await server.run(documented('firewall.md', 'ufw allow'));
    return server;
  }

  async #addEmptyServer(): Promise<Server> {
    const server = await Server.create(this.servers.length + 1);
    this.servers.push(server);
    // For the node exporter, which uses the host's network.
    await server.run('ufw allow 9100/tcp');
    return server;
  }

  /** Puts a single binary on the workstation's PATH, and into root's home on a node. */
  download(binary: string): void {
    copyFileSync(binary, 'bin/kontiki');
    this.liveServers[0]!.give(binary, 'kontiki');
  }

  /** Three hosts, of which the first has the binary. */
  async deliver(binary: string): Promise<void> {
    await shell("ssh-keygen -q -t ed25519 -N '' -f id_ed25519");
    while (this.servers.length < 3) await this.#addEmptyServer();
    this.download(binary);
  }

  async takeRecoveryKey(): Promise<void> {
    writeFileSync('recovery.key', await this.onNode('cat recovery.key; rm recovery.key'), { mode: 0o600 });
  }

  async addTeams(): Promise<void> {
    for (const namespace of [...teams, 'monitoring']) await this.#addNamespace(namespace);
    for (const team of teams) {
      await this.admin.run(`kubectl apply -n ${team} -f "$FILES/team.yaml"
        kontiki access add ${team} --role edit -n ${team} -o ${team}.kubeconfig`);
    }
  }

  /** Gives the settings of docs/user/three-servers.md, except the heartbeat. That page may have newer commands. */
  async installPreviousRelease(): Promise<void> {
    for (const server of this.servers) await server.run(documented('firewall.md', 'ufw allow'));
    await this.onNode(`sh kontiki install\n${documented('install.md', 'kontiki member add root@')}`);

    const saveKubeconfig = (text: string) => writeFileSync(this.admin.kubeconfig, text, { mode: 0o600 });
    saveKubeconfig(await this.onNode('kontiki kubeconfig'));
    await this.onNode(documented('backups.md', 'kontiki backup key create'));
    await this.takeRecoveryKey();

    const spec = {
      api: { sharedAddress: addresses.api },
      loadBalancer: { addresses: [addresses.pool] },
      backup: { to: 's3://backups/kontiki', s3: { endpoint: s3Endpoint, ...account }, every: '6h', allVolumes: true },
      alerts: { receivers: [{ type: 'webhook', url: receiverUrl }] },
    };
    await this.admin.run(`kubectl patch clustersettings cluster --type merge -p '${JSON.stringify({ spec })}'`);
    await this.admin.run(`kubectl annotate ingressclass kontiki kontiki.io/address=${addresses.ingress}`);

    await eventually('the virtual IP of the API', () => shell(`curl -sSfk --max-time 5 https://${addresses.api}:6443/readyz`));
    saveKubeconfig(await this.onNode('kontiki kubeconfig'));
  }

  async #addNamespace(name: string): Promise<void> {
    const login = `--docker-username=${exampleAccount.name} --docker-password=${exampleAccount.password}`;
    await this.admin.run(`kubectl create namespace ${name}
      kubectl -n ${name} create secret tls wildcard --cert tls.crt --key tls.key
      kubectl -n ${name} create secret docker-registry regcred --docker-server=${registryHost} ${login}
      kubectl -n ${name} wait --for=create serviceaccount/default
      ${documented('private-registries.md', 'kubectl patch serviceaccount')} -n ${name}`);
  }
}
