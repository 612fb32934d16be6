/** The users of the cluster, on the workstation. They keep going through all steps. */
import { setTimeout as pause } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { errorMessage } from '../../../src/lib/errors.ts';
import { eventually, shell } from '../ordinary/commands.ts';
import { request } from '../ordinary/http.ts';
import { addresses } from '../ordinary/lan.ts';
import { postgresSet } from '../postgres/image.ts';
import { Writer } from '../postgres/writer.ts';

export const page = 'served by the site';
const requestEveryMs = 100;
const commitEveryMs = 50;
/** So that a client notices a dead server. libpq's shortest connect timeout is 2 s. */
const timeouts = 'connect_timeout=2 tcp_user_timeout=2000 keepalives_idle=1 keepalives_interval=1';

/** Sends requests to the site, each on a new connection and without a retry. A slow one does not delay the next. */
export class Visitor {
  #requests: Promise<string | undefined>[] = [];

  async visit(): Promise<void> {
    assert.is(await request(`http://${addresses.ingress}/`, { headers: { host: 'site.example.test' } }), page);
  }

  async keepVisiting(): Promise<never> {
    for (;;) {
      const sentAt = new Date().toISOString();
      this.#requests.push(
        this.visit().then(
          () => undefined,
          (error) => `${sentAt} ${errorMessage(error)}`,
        ),
      );
      await pause(requestEveryMs);
    }
  }

  /** The requests since the last call. */
  async take(): Promise<{ sent: number; failures: string[] }> {
    const outcomes = await Promise.all(this.#requests.splice(0));
    return { sent: outcomes.length, failures: outcomes.filter((outcome) => outcome !== undefined) };
  }
}

/** A PostgreSQL on a volume of the StorageClass `name`, with a client that commits through its LoadBalancer address. */
export class Database {
  readonly name: string;
  readonly manifest: string;
  readonly #connection: string;
  readonly #writer: Writer;

  constructor(name: 'mirrored' | 'local', address: string) {
    const spec = { type: 'LoadBalancer', loadBalancerIP: address, selector: { app: name }, ports: [{ port: 5432 }] };
    const service = { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec };
    this.name = name;
    this.manifest = `${postgresSet(name, 1, name)}---\n${JSON.stringify(service)}\n`;
    this.#connection = `host=${address} user=postgres ${timeouts}`;
    this.#writer = new Writer(['psql', '-qAt', '-v', 'ON_ERROR_STOP=1', this.#connection], process.env, commitEveryMs);
  }

  async start(): Promise<void> {
    const table = 'create table if not exists log (number int primary key)';
    await eventually(`${this.name} has its table`, () => this.#query(table).then(() => true));
    this.#writer.start();
    await this.untilCommit();
  }

  /** One acknowledgement may be on its way already, so it waits for two. */
  async untilCommit(): Promise<void> {
    const { length } = this.#writer.acknowledged;
    await eventually(`${this.name} commits`, () => this.#writer.acknowledged.length > length + 1);
  }

  /** The longest time between two commits since the last call. */
  takeLongestGapMs(): number {
    const { pauseMsMax } = this.#writer;
    this.#writer.pauseMsMax = 0;
    return pauseMsMax;
  }

  /** Throws if one is lost. Returns their number. */
  async checkCommits(): Promise<number> {
    const acknowledged = [...this.#writer.acknowledged];
    const rows = await eventually(`the rows of ${this.name}`, () => this.#query('select number from log'));
    const lost = new Set(acknowledged).difference(new Set(rows.split('\n').map(Number)));
    assert.equal([...lost], [], `${this.name} has lost acknowledged commits`);
    return acknowledged.length;
  }

  #query(sql: string): Promise<string> {
    return shell(`psql -qAt '${this.#connection}' -c '${sql}'`);
  }
}
