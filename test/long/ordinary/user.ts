/** A person at a workstation on the LAN, with kubectl, Helm, Kontiki's CLI and a kubeconfig of their own. */
import { readFileSync } from 'node:fs';
import type { Agent } from 'node:https';
import { resolve } from 'node:path';
import { parse } from 'yaml';
import type { Outcome } from '../../support/lab.ts';
import { outputOf, tryShell } from './commands.ts';
import { request } from './http.ts';

export class User {
  readonly kubeconfig: string;

  constructor(name: string) {
    this.kubeconfig = resolve(`${name}.kubeconfig`);
  }

  /** $FILES is this directory. */
  try(script: string): Promise<Outcome> {
    return tryShell(script, { KUBECONFIG: this.kubeconfig, FILES: import.meta.dirname });
  }

  async run(script: string): Promise<string> {
    return outputOf(script, await this.try(script));
  }

  /** Like `kubectl get --raw`, without the cost of a process. */
  async get<T>(path: string, agent: Agent | false = false): Promise<T> {
    const { clusters, users } = parse(readFileSync(this.kubeconfig, 'utf8'));
    const fields = { ...clusters[0].cluster, ...users[0].user };
    const pem = (name: string) => Buffer.from(fields[`${name}-data`], 'base64');

    const tls = { ca: pem('certificate-authority'), cert: pem('client-certificate'), key: pem('client-key') };
    return JSON.parse(await request(fields.server + path, { ...tls, agent, timeoutMs: 30_000 }));
  }

  async list<T>(path: string): Promise<T[]> {
    return (await this.get<{ items: T[] }>(path)).items;
  }
}
