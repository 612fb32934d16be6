/**
 * StatefulSet pods that must never run twice. The nodes of a local cluster share a kernel, so each container holds a lock for its
 * ordinal while its processes live. A container that finds it taken is a duplicate.
 */
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { busyboxImage, programFiles, writeImageArchive } from '../../../scripts/image-archive.ts';
import { statefulSets } from '../../../src/machinery/resources/resources.ts';
import { create } from '../../support/api-objects.ts';
import type { Lab } from '../../support/lab.ts';

const replicas = 3;
const image = 'ordinals:1';
/** `exec` keeps the lock's descriptor and nothing else. */
const life = `exec 9>>/lives/$HOSTNAME.lock
entry="$HOSTNAME on $NODE at $(date +%T)"
flock -n 9 || echo "$entry" >>/lives/twice
echo "$entry" >>/lives/all
exec sleep 1000000`;

export class Ordinals {
  readonly #lab: Lab;
  readonly #dir: string;
  #initialStarts = 0;

  constructor(lab: Lab) {
    this.#lab = lab;
    this.#dir = `${lab.notesDir}/lives`;
  }

  /** `staysAwhile`: pods leave an unreachable node after the default toleration, not immediately. */
  async start(timeoutMs: number, staysAwhile = false): Promise<void> {
    mkdirSync(this.#dir, { recursive: true });
    const file = `${this.#lab.dir}/ordinals.tar`;
    writeImageArchive(file, busyboxImage(image, { files: programFiles('/usr/bin/flock') }));
    await this.bringImage();
    const labels = { app: 'ordinal' };
    const env = [{ name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }];
    const volumeMounts = [{ name: 'lives', mountPath: '/lives' }];
    const containers = [{ name: 'life', image, command: ['sh', '-c', life], env, volumeMounts }];
    const volumes = [{ name: 'lives', hostPath: { path: this.#dir, type: 'Directory' } }];
    const atOnce = { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 0 };
    // Only fencing delays the replacement.
    const tolerations = staysAwhile ? [] : [atOnce];
    const template = { metadata: { labels }, spec: { containers, volumes, tolerations, terminationGracePeriodSeconds: 0 } };
    const spec = {
      replicas,
      serviceName: 'ordinal',
      podManagementPolicy: 'Parallel',
      selector: { matchLabels: labels },
      template,
    };
    const set = { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name: 'ordinal' }, spec };
    await create(this.#lab, set);
    await this.comeToRest(timeoutMs);
    this.#initialStarts = this.#lines('all').length;
  }

  /** Newly joined nodes lack the image. */
  async bringImage(): Promise<void> {
    await this.#lab.dev('image', 'import', `${this.#lab.dir}/ordinals.tar`);
  }

  async comeToRest(timeoutMs: number): Promise<void> {
    const areReady = async () => {
      const { status } = await this.#lab.request((client) => client.get(statefulSets, 'ordinal', { namespace: 'default' }));
      return status?.readyReplicas === replicas ? true : undefined;
    };
    await this.#lab.eventually(`${replicas} ordinals that live`, areReady, timeoutMs);
  }

  /** The number of replacement containers. */
  get lives(): number {
    return this.#lines('all').length - this.#initialStarts;
  }

  get problems(): string[] {
    return this.#lines('twice').map((line) => `${line} was the second of its ordinal`);
  }

  #lines(name: string): string[] {
    const file = `${this.#dir}/${name}`;
    return existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : [];
  }
}
