/** Switches the target's hosts off and on. They keep their disks, and lose their processes, mounts and network state. */

import { basename, resolve } from 'node:path';
import { clearNode } from '../../../src/cluster/membership/linux/reset.ts';
import { loadConfig } from '../../../src/config/linux/load.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import { signalPeer } from '../../../src/local-cluster/peers.ts';
import { run } from '../../../src/local-cluster/state/commands.ts';
import { isAlive, type LabPeer } from '../../../src/local-cluster/state/state.ts';
import type { Lab } from '../../support/lab.ts';
import { until } from '../../support/until.ts';

export class Hosts {
  readonly #lab: Lab;
  readonly #network: LabNetwork;
  readonly #trustFile: string;

  /** The daemons trust the CAs in `trustFile`. */
  constructor(lab: Lab, trustFile: string) {
    this.#lab = lab;
    this.#network = new LabNetwork(lab.state.id);
    this.#trustFile = trustFile;
  }

  async prepare(lanAddresses: string[]): Promise<void> {
    // Otherwise the bridge borrows the MAC address of a port, and changes it when that is removed.
    const [{ address }] = JSON.parse(await this.#ip('-json link show br0'));
    await this.#ip(`link set br0 address ${address}`);
    for (const ip of lanAddresses) await this.#ip(`address add ${ip}/24 dev br0`);
  }

  startDaemon({ name }: LabPeer): Promise<void> {
    const variables = [`SSL_CERT_FILE=${this.#trustFile}`, 'NO_PROXY=*', 'no_proxy=*'];
    return this.#lab.startPeer(name, {}, ['env', ...variables, resolve('kontiki')]);
  }

  /** The link goes first, so that no connection is closed. */
  async cutPower(peer: LabPeer, onSilence: () => void): Promise<void> {
    await this.#ip(`link set p${peer.number} down`);
    onSilence();

    await signalPeer(peer, 'SIGKILL');
    await until(`the end of ${peer.name}`, () => !isAlive(peer));
    await clearNode(loadConfig(peer.configFile));
  }

  async boot(peer: LabPeer): Promise<void> {
    const [{ address }] = JSON.parse(await this.#lab.on(peer.name, 'ip', '-json', 'link', 'show', 'eth0'));
    await this.#ip(`link delete p${peer.number}`);
    await run('ip', ['netns', 'delete', basename(this.#network.peer(peer.number).netnsFile)]);

    await this.#network.addPeer(peer.number);
    await this.#lab.on(peer.name, 'ip', 'link', 'set', 'eth0', 'address', address);
    await this.startDaemon(peer);
  }

  holderOf(ip: string): Promise<LabPeer> {
    return this.#lab.eventually(`the node with ${ip}`, async () => {
      const { peers } = this.#lab.state;
      const announced = await Promise.all(peers.map(({ name }) => this.#lab.on(name, 'ip', 'neighbour', 'show', 'proxy')));
      return peers.find((_, index) => announced[index]!.includes(ip));
    });
  }

  #ip(command: string): Promise<string> {
    return run('nsenter', [`--net=${this.#network.bridgeFile}`, 'ip', ...command.split(' ')]);
  }
}
