/** The environment of a tutorial case: its own namespace in the shared cluster, driven by the stock kubectl. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as assert from 'uvu/assert';
import WebSocket from 'ws';
import { labAccess } from '../../../src/local-cluster/api.ts';
import type { Client, ListOptions } from '../../../src/machinery/client/client.ts';
import type { KubeObject, Pod } from '../../../src/machinery/kinds/types.ts';
import { events, namespaces, pods, type Resource, serviceAccounts } from '../../../src/machinery/resources/resources.ts';
import { isReason } from '../../../src/machinery/values/status.ts';
import { fewMessages } from '../../support/kubectl.ts';
import type { Lab, Outcome } from '../../support/lab.ts';

interface Options {
  input?: string;
  version?: string;
}

export class Bench {
  readonly lab: Lab;
  readonly namespace: string;
  readonly client: Client;

  constructor(lab: Lab, client: Client, namespace: string) {
    this.lab = lab;
    this.client = client;
    this.namespace = namespace;
  }

  /** Creates the namespace, and waits until pods can be created in it. */
  async open(): Promise<this> {
    // The server may be closing the connection just now, which leaves the outcome unknown.
    await this.lab.eventually(`the namespace ${this.namespace}`, async () => {
      try {
        await this.client.create(namespaces, { metadata: { name: this.namespace } });
      } catch (error) {
        if (!isReason(error, 'AlreadyExists')) throw error; // kube-public already exists.
      }
      return true;
    });
    await this.lab.eventually(`the account of ${this.namespace}`, () =>
      this.client.get(serviceAccounts, 'default', { namespace: this.namespace }),
    );
    return this;
  }

  /** Runs kubectl with a command line; quotes are not parsed. `more` is appended verbatim. */
  kubectl(line: string, more: string[] = [], options: Options = {}): Promise<Outcome> {
    return this.lab.kubectl(['-n', this.namespace, ...line.split(' '), ...more], options);
  }

  /** Standard output of a kubectl that must succeed. */
  ok(line: string, more: string[] = [], options: Options = {}): Promise<string> {
    return this.lab.ok(['-n', this.namespace, ...line.split(' '), ...more], options);
  }

  /** Resolves when the output of a kubectl that must succeed matches `wanted`. */
  prints(wanted: string | RegExp, line: string, more: string[] = []): Promise<void> {
    return this.lab.prints(wanted, ['-n', this.namespace, ...line.split(' '), ...more]);
  }

  /** kubectl apply -f -, as with the file of the tutorial. */
  apply(manifest: string): Promise<string> {
    return this.ok('apply -f -', [], { input: manifest });
  }

  /** Applies a manifest that must be rejected, and returns the error. */
  async refused(manifest: string, ...args: string[]): Promise<string> {
    const outcome = await this.kubectl('apply -f -', args, { input: manifest });
    assert.is(outcome.code, 1, `taken: ${outcome.stdout}`);
    return outcome.stderr;
  }

  async ready(...names: string[]): Promise<void> {
    for (const name of names)
      await this.podUntil(name, 'is ready', (pod) =>
        pod.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True'),
      );
  }

  phase(name: string, phase: string): Promise<Pod> {
    return this.podUntil(name, `is ${phase}`, (pod) => pod.status?.phase === phase);
  }

  restarts(name: string, count: number): Promise<Pod> {
    return this.podUntil(name, `${count} restarts`, (pod) => (pod.status?.containerStatuses?.[0]?.restartCount ?? 0) >= count);
  }

  /** The output of `sh -c SCRIPT` in a container, run as by `kubectl exec`. It must succeed. */
  async sh(name: string, script: string, container?: string): Promise<string> {
    const { url, ...identity } = labAccess(this.lab.state);
    const query = new URLSearchParams({ stdout: 'true', stderr: 'true', ...(container && { container }) });
    for (const word of ['sh', '-c', script]) query.append('command', word);
    const path = `/api/v1/namespaces/${this.namespace}/pods/${name}/exec?${query}`;
    const socket = new WebSocket(`${url.replace('https', 'wss')}${path}`, 'v4.channel.k8s.io', identity);
    const received: Buffer[][] = [[], [], [], []];
    socket.on('message', (data: Buffer) => void received[data[0] as number]?.push(data.subarray(1)));
    await once(socket, 'close');
    const [, output = '', errors, end] = received.map((parts) => Buffer.concat(parts).toString());
    if (!end?.includes('"Success"')) throw new Error(`${script} in ${name}: ${end}${errors}${output}`);
    return output;
  }

  get<T extends KubeObject>(resource: Resource<T>, name: string): Promise<T> {
    return this.client.get(resource, name, { namespace: this.namespace });
  }

  /** The names as kubectl takes them: `pods/NAME`. */
  async names(resource: Resource, options: ListOptions = {}): Promise<string[]> {
    const { items } = await this.client.list(resource, { ...options, namespace: this.namespace });
    return items.map(({ metadata }) => `${resource.resource}/${metadata.name}`);
  }

  /** Runs kubectl on a terminal, types `input` at the prompt, and returns all terminal output. */
  async terminal(line: string, input: string): Promise<string> {
    const command = `kubectl -n ${this.namespace} ${line}`;
    const env = { ...process.env, ...fewMessages, KUBECONFIG: `${this.lab.dir}/kubeconfig` };
    const session = spawn('script', ['-qec', command, '/dev/null'], { env, stdio: ['pipe', 'pipe', 'inherit'] });
    const timer = setTimeout(() => session.kill('SIGKILL'), 240_000);
    let [seen, typed] = ['', false];
    session.stdout.on('data', (chunk) => {
      seen += chunk;
      if (typed || !/# |press(ing)? enter/.test(seen)) return;
      typed = true;
      session.stdin.write(input);
    });
    await once(session, 'close');
    clearTimeout(timer);
    return seen;
  }

  async podUntil(name: string, what: string, test: (pod: Pod) => unknown): Promise<Pod> {
    let last: Pod | undefined;
    try {
      return await this.lab.eventually(`${name} ${what}`, async () => {
        last = await this.client.get(pods, name, { namespace: this.namespace });
        return test(last) ? last : undefined;
      });
    } catch (error) {
      const received = await this.#events(name);
      throw new Error(`${(error as Error).message}\n${JSON.stringify(last?.status)}\n${received.join('\n')}`);
    }
  }

  async gone(name: string): Promise<void> {
    await this.lab.eventually(`${name} is gone`, async () => {
      try {
        await this.client.get(pods, name, { namespace: this.namespace });
      } catch (error) {
        if (isReason(error, 'NotFound')) return true;
        throw error;
      }
      return undefined;
    });
  }

  /** Waits for an event about `name`, in the form `Reason: message`. */
  event(name: string, pattern: RegExp): Promise<string> {
    return this.lab.eventually(`${name}: event ${pattern}`, async () => {
      const received = await this.#events(name);
      const found = received.find((text) => pattern.test(text));
      if (found === undefined) throw new Error(received.join('\n'));
      return found;
    });
  }

  async #events(name: string): Promise<string[]> {
    const { items } = await this.client.list(events, { namespace: this.namespace });
    return items
      .filter(({ involvedObject }) => involvedObject?.name === name)
      .map(({ reason, message }) => `${reason}: ${message}`);
  }
}

/** Like assert.match, but prints the actual text. */
export function shows(text: string, pattern: RegExp | string): void {
  const found = typeof pattern === 'string' ? text.includes(pattern) : pattern.test(text);
  if (!found) throw new Error(`expected ${pattern} in:\n${text}`);
}

/** One row of the table. */
export interface SeedCase {
  title: string;
  /** The manifests: number of the tutorial, kind, name (`-` where it has none). */
  of: string[];
  /** Why the case departs from the tutorial: Kubernetes 1.33 differs, or the text does not run as written. */
  because?: string;
  /** An existing namespace, instead of one of its own. */
  namespace?: string;
  run(bench: Bench): Promise<void>;
}
