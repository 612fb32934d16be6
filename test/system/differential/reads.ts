/** Stores the same few objects of a kind in both servers, and compares generated gets, lists and watches of them. */
import { differences } from './compare.ts';
import { type Dice, earlierVersion, fieldNames, generateLabels, generateQuery, type Query } from './read-generator.ts';
import type { Result } from './result.ts';
import type { HttpResponse, Json, Pair, Request, Server } from './servers.ts';
import type { Subject } from './subjects.ts';

const names = ['read-1', 'read-10', 'read-2', 'read-3', 'read-4'];
/** The last object that is written. Watches end with it. */
const lastName = 'read-last';
const watchSelectors = ['', 'tier', 'tier=web', 'tier in (web,db,1)', '!rank', 'rank!=1'];
const pagesMax = 20;

const json = 'application/json';
const as = (kind: string) => `${json};as=${kind};g=meta.k8s.io;v=v1`;

/** What a read selects. The writes' stories compare the rest of the objects. */
function summary(body: Json): Json {
  if (Array.isArray(body)) return { events: body.map(({ type, object }) => `${type} ${identity(object)}`) };

  const { kind, apiVersion, metadata, items, rows } = body;
  if (!/(List|^Table)$/.test(kind)) return { kind, apiVersion, object: identity(body) };
  const objects = (items ?? rows?.map(({ object }: Json) => object) ?? []).map(identity);
  return { kind, apiVersion, objects, remaining: metadata.remainingItemCount };
}

const identity = (object: Json) => `${object?.metadata?.name} ${Object.entries(object?.metadata?.labels ?? {}).sort()}`;

export class Reads {
  readonly #servers: Pair<Server>;
  readonly #subject: Subject;
  readonly #collection: string;
  readonly #dice: Dice;
  readonly #result: Result;
  /** The servers' resource versions after each write. */
  readonly #versions: string[][] = [];

  constructor(servers: Pair<Server>, subject: Subject, of: { collection: string; dice: Dice; result: Result }) {
    this.#servers = servers;
    this.#subject = subject;
    this.#collection = of.collection;
    this.#dice = of.dice;
    this.#result = of.result;
  }

  async run(count: number): Promise<void> {
    const fields = await this.#selectableFields();
    if (this.#subject.dryRun) return;

    await this.#populate();
    for (let number = 0; number < count; number++) {
      const query = generateQuery(this.#dice, fields);
      if (this.#dice.chance(0.08)) await this.#watch();
      else if (this.#dice.chance(0.15)) await this.#get(query);
      else await this.#list(query);
    }
    for (const name of [...names.slice(0, -1), lastName]) await this.#remove(name);
  }

  async #selectableFields(): Promise<string[]> {
    const fields: string[] = [];
    for (const field of fieldNames) {
      const responses = await this.#compare('list', '', () => ({ fieldSelector: `${field}=none` }));
      if (responses?.[1].code === 200) fields.push(field);
    }
    return fields;
  }

  async #populate(): Promise<void> {
    const { example } = this.#subject;
    const create = (name: string, labels: object) => {
      const body = { ...example, metadata: { ...example.metadata, name, labels: { ...labels, read: 'true' } } };
      return this.#write({ method: 'POST', path: this.#collection, body });
    };

    for (const name of names) this.#versions.push(await create(name, generateLabels(this.#dice)));
    for (const name of names.slice(2)) {
      const labels = { tier: null, changed: 'true', ...generateLabels(this.#dice) };
      this.#versions.push(await this.#patch(name, { labels }));
    }
    await this.#remove(names.at(-1)!);
    await create(lastName, { tier: 'web' });
  }

  #patch(name: string, metadata: object): Promise<string[]> {
    const path = `${this.#collection}/${name}`;
    return this.#write({ method: 'PATCH', path, type: 'application/merge-patch+json', body: { metadata } });
  }

  async #remove(name: string): Promise<void> {
    await this.#patch(name, { finalizers: null });
    await this.#write({ method: 'DELETE', path: `${this.#collection}/${name}?propagationPolicy=Background` });
  }

  /** Returns each server's resource version. */
  async #write(request: Request): Promise<string[]> {
    const responses = await Promise.all(this.#servers.map((server) => server.request(request)));
    const failed = responses.find(({ code }) => code >= 300);
    if (failed) throw new Error(`${request.method} ${request.path}: ${failed.body.message}`);
    return responses.map(({ body }) => body.metadata.resourceVersion);
  }

  async #get(query: Query): Promise<void> {
    const accept = this.#dice.pick([json, as('Table'), as('PartialObjectMetadata')]);
    await this.#compare('get', `/${this.#dice.pick(names)}`, () => query, { accept });
  }

  /** Follows the pages. With a selector, either server may end with an empty page. */
  async #list(generated: Query): Promise<void> {
    const accept = this.#dice.pick([json, json, as('Table'), as('PartialObjectMetadataList')]);
    const query = this.#onlyOwn(generated);
    const { resourceVersion: _, resourceVersionMatch: __, ...following } = query;

    let responses = await this.#compare('list', '', () => query, { accept });
    for (let page = 1; responses?.some(({ body }) => body.metadata?.continue); page++) {
      if (page === pagesMax) throw new Error(`the pages of ${this.#collection} do not end: ${JSON.stringify(query)}`);
      const tokens = responses.map(({ body }) => body.metadata.continue);
      const queryFor = (side: number): Query =>
        tokens[side] ? { ...following, continue: tokens[side] } : { labelSelector: 'none' };
      responses = await this.#compare('list', '', queryFor, { accept });
    }
  }

  async #watch(): Promise<void> {
    const resourceVersion = this.#dice.pick(['', '0', earlierVersion, earlierVersion]);
    const labelSelector = this.#dice.pick(watchSelectors);
    const query = this.#onlyOwn({ watch: this.#dice.pick(['true', '1']), timeoutSeconds: '60', resourceVersion, labelSelector });
    await this.#compare('watch', '', () => query, { watchUntil: lastName });
  }

  /** Outside the test's namespaces, each server has objects of its own. */
  #onlyOwn(query: Query): Query {
    if (this.#subject.namespaced) return query;
    return { ...query, labelSelector: query.labelSelector ? `read,${query.labelSelector}` : 'read' };
  }

  /** Undefined if the responses differ. */
  async #compare(verb: string, below: string, queryFor: (side: number) => Query, options: Partial<Request> = {}) {
    const versions = this.#versions.length > 0 ? this.#dice.pick(this.#versions) : [];
    const requestFor = (side: number): Request => {
      const query = new URLSearchParams(queryFor(side));
      if (query.get('resourceVersion') === earlierVersion) query.set('resourceVersion', versions[side]!);
      return { ...options, method: 'GET', path: `${this.#collection}${below}?${query}` };
    };
    const answers = (await Promise.all(
      this.#servers.map((server, side) => server.request(requestFor(side))),
    )) as Pair<HttpResponse>;

    const { readCodes, findings } = this.#result;
    readCodes[answers[1].code] = (readCodes[answers[1].code] ?? 0) + 1;
    const summaries = answers.map((response) => (response.code < 300 ? { ...response, body: summary(response.body) } : response));
    const lines = differences(...(summaries as Pair<HttpResponse>));
    findings.push(...lines.map((line) => ({ line: `${this.#subject.kind} ${verb}: ${line}`, story: [requestFor(1)], answers })));
    return lines.length === 0 ? answers : undefined;
  }
}
