/** A local cluster of three nodes, with the failures and the procedures of docs/user/recovery.md. */
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { loadConfig } from '../../../src/config/linux/load.ts';
import { readiness } from '../../../src/controllers/node-lifecycle/plan.ts';
import { peerOf, peerPort } from '../../../src/local-cluster/state/state.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { execute, Lab, type Outcome } from '../../support/lab.ts';
import { Node as Host } from '../../support/lab-node.ts';

export const image = 'busybox:test';
export const nodes = ['peer-1', 'peer-2', 'peer-3'] as const;
export type Node = (typeof nodes)[number];

export class Cluster {
  readonly lab = new Lab();
  readonly #archive = join(this.lab.dir, 'image.tar');

  async up(config?: Parameters<Lab['up']>[1]): Promise<void> {
    await this.lab.up(nodes.length, config);
    writeImageArchive(this.#archive, busyboxImage(image));
    await this.#importImage();
  }

  /** Runs a command of `kontiki` that uses the API. */
  attempt(...args: string[]): Promise<Outcome> {
    return execute('./kontiki', args, { env: this.lab.asAdministrator });
  }

  /** Returns the standard output of a command that must succeed. */
  async kontiki(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(...args);
    if (code !== 0) throw new Error(`kontiki ${args.join(' ')} exited with ${code}: ${stderr}${stdout}`);
    return stdout;
  }

  /** Runs a command of `kontiki` on a node, with that node's configuration. */
  on(node: Node, ...args: string[]): Promise<string> {
    return this.lab.on(node, resolve('kontiki'), ...args, '--config', peerOf(this.lab.state, node).configFile);
  }

  /** All processes and mounts of these nodes end. They are isolated first, so that none of them reacts to the end of another. */
  async powerOff(...victims: Node[]): Promise<void> {
    const nodes = victims.map((node) => new Host(this.lab, node));
    await Promise.all(nodes.map((node) => node.cutOff()));
    await Promise.all(nodes.map((node) => node.die()));
    await this.lab.dev('heal');
  }

  async powerOn(...victims: Node[]): Promise<void> {
    await Promise.all(victims.map((node) => this.lab.startPeer(node)));
  }

  /** Makes a node that is off the only member of a cluster with the state of this snapshot. */
  async restore(node: Node, snapshot: string, clusterKey: string): Promise<void> {
    await this.on(node, 'reset', '--yes');
    await this.on(node, 'backup', 'restore', '--yes', '--cluster-key', clusterKey, snapshot);
    await this.powerOn(node);
    await this.#importImage();
  }

  /** Resets a node that is off, which keeps its volumes, and joins it under its old name. */
  async rejoin(node: Node, through: Node): Promise<void> {
    await this.on(node, 'reset', '--yes');
    const token = (await this.on(through, 'token', 'create')).trim();
    const { nodeIp } = loadConfig(peerOf(this.lab.state, through).configFile);
    await this.lab.startPeer(node, { address: `${nodeIp}:${peerPort}`, token });
    await this.#importImage();
    await this.untilSchedulable(node);
  }

  async untilUnreachable(node: Node): Promise<void> {
    await this.lab.eventually(`${node} is unreachable`, async () => {
      const found = await this.lab.request((client) => client.get(r.nodes, node));
      return readiness(found) === 'Unknown' ? true : undefined;
    });
  }

  async untilSchedulable(node: Node): Promise<void> {
    await this.lab.eventually(`${node} takes pods`, async () => {
      const found = await this.lab.request((client) => client.get(r.nodes, node));
      return readiness(found) === 'True' && !found.spec?.taints?.length ? true : undefined;
    });
  }

  dataPath(node: Node, ...names: string[]): string {
    return join(peerOf(this.lab.state, node).dataDir, ...names);
  }

  mirrorPid(node: Node): number {
    return (JSON.parse(readFileSync(this.dataPath(node, 'agent', 'mirror.json'), 'utf8')) as { pid: number }).pid;
  }

  /** Resolves when an alert of this name is active for the PVC. */
  async alert(name: string, claim: string): Promise<void> {
    await this.lab.eventually(`the alert ${name} for ${claim}`, async () => {
      const { alerts } = await callDaemon(pathsOf(this.dataPath('peer-1')).controlSocket, 'GET /alerts');
      return alerts.find((alert) => alert.name === name && alert.about.endsWith(`/${claim}`) && alert.endedMs === undefined);
    });
  }

  #importImage(): Promise<void> {
    return this.lab.dev('image', 'import', this.#archive);
  }
}
