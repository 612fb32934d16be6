/**
 * Sends the same generated writes to both servers. A story creates an object and changes it a few times, until the responses
 * differ. Objects that both servers accept seed later stories, so they grow.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageName, protobufType } from '../../../src/api/protobuf/decoding.ts';
import { encodeProtobuf } from '../../../src/api/protobuf/encoding.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { planStatus } from '../../../src/machinery/custom/definition-status.ts';
import { checkObject } from '../../../src/machinery/schemas/schemas.ts';
import { differences } from './compare.ts';
import { type Finding, isHarmless } from './exceptions.ts';
import { type Change, ChangeGenerator, changed, jsonPatchOf, mergePatchOf, valueAt } from './generator.ts';
import { Reads } from './reads.ts';
import type { Result } from './result.ts';
import type { HttpResponse, Json, Pair, Request, Server } from './servers.ts';
import { builtInSubjects, customSubjects, definitions, type Subject } from './subjects.ts';

interface Options {
  seed: number;
  stories: number;
  /** The number of reads for each kind. */
  reads?: number | undefined;
  only?: RegExp;
  /** Gets the findings of each kind as soon as it is done. */
  onKind?(findings: Finding[]): void;
}

const changesPerStory = 4;
const readsPerStory = 2;
const acceptedMax = 12;
const setupAttemptsMax = 600;
const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const applyType = 'application/apply-patch+yaml';
const verbs = ['update', 'update', 'merge', 'strategic', 'json', 'apply', 'apply'] as const;

const rootOf = ({ apiVersion }: Subject) => (apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`);
/** Each kind has a namespace of its own, so that a LimitRange or ResourceQuota affects nothing. */
const collectionOf = (subject: Subject) =>
  `${rootOf(subject)}${subject.namespaced ? `/namespaces/${subject.plural}` : ''}/${subject.plural}`;

/** Retries while kube-apiserver's caches are catching up. An object that exists is fine. */
async function settled(server: Server, request: Request, isReady = (_: Json) => true): Promise<Json> {
  for (let attempt = 1; ; attempt++) {
    const { code, body } = await server.request(request);
    if ((code < 300 && isReady(body)) || body.reason === 'AlreadyExists') return body;
    if (code === 422 || attempt === setupAttemptsMax) throw new Error(`${request.path}: ${code} ${body.message}`);
    await sleep(100);
  }
}

async function prepare([kontiki, kubernetes]: Pair<Server>, subjects: Subject[]): Promise<void> {
  for (const body of definitions) {
    await settled(kubernetes, { method: 'POST', path: crds, body });
    await settled(kontiki, { method: 'POST', path: crds, body });
  }
  // Admission would give new objects the classes that only Kontiki has.
  for (const path of ['storage.k8s.io/v1/storageclasses', 'networking.k8s.io/v1/ingressclasses']) {
    await settled(kontiki, { method: 'DELETE', path: `/apis/${path}` });
  }
  for (const server of [kontiki, kubernetes]) {
    for (const { plural: name } of subjects.filter(({ namespaced }) => namespaced)) {
      await settled(server, { method: 'POST', path: '/api/v1/namespaces', body: { metadata: { name } } });
    }
    for (const name of ['default', 'a', 'b', 'web']) {
      await settled(server, { method: 'POST', path: '/api/v1/namespaces/pods/serviceaccounts', body: { metadata: { name } } });
    }
    for (const subject of subjects.filter(({ dryRun }) => dryRun)) {
      await settled(server, { method: 'POST', path: `${collectionOf(subject)}?fieldManager=first`, body: subject.example });
    }
  }
  // kube-apiserver does this itself.
  for (const stored of (await settled(kontiki, { method: 'GET', path: crds })).items) {
    const status = planStatus(stored, { resources: new Set(), kinds: new Set() }, Date.now());
    await settled(kontiki, { method: 'PUT', path: `${crds}/${stored.metadata.name}/status`, body: { ...stored, status } });
  }
}

class Stories {
  readonly #servers: Pair<Server>;
  readonly #subject: Subject;
  readonly #schema: Json;
  readonly #generator: ChangeGenerator;
  readonly #result: Result;
  readonly #accepted: Json[];
  #story: Request[] = [];

  constructor(servers: Pair<Server>, subject: Subject, of: { schema: Json; generator: ChangeGenerator; result: Result }) {
    this.#servers = servers;
    this.#subject = subject;
    this.#schema = of.schema;
    this.#generator = of.generator;
    this.#result = of.result;
    this.#accepted = [subject.example];
  }

  async report(number: number): Promise<void> {
    const { dryRun, example, plural, apiVersion } = this.#subject;
    const generator = this.#generator;
    this.#story = [];
    const start = generator.pick(this.#accepted);
    const config = changed(start, this.#change(start));
    const name = dryRun ? example.metadata.name : `${apiVersion.replace(/\W/g, '-')}-${number}`;
    let last = await this.#create(dryRun ? otherName(config) : renamed(config, name));
    if (last) this.#accepted.splice(1 + (number % acceptedMax), 1, config);
    const path = `${collectionOf(this.#subject)}/${name}`;
    for (let count = 0; (last || dryRun) && count < changesPerStory; count++) {
      const stored = dryRun ? await this.#both(() => ({ method: 'GET', path })) : last!;
      const responses = await this.#write(path, stored, renamed(dryRun ? example : config, name));
      if (!responses) break;
      if (responses[1].code < 300) last = responses;
    }
    if (plural !== 'services') return;
    // Allocated ports differ, and could collide with generated ones on one side only.
    await this.#both(() => ({
      method: 'PATCH',
      path,
      type: 'application/merge-patch+json',
      body: { metadata: { finalizers: null } },
    }));
    await this.#both(() => ({ method: 'DELETE', path }));
  }

  #change(object: Json, within?: string): Change {
    return this.#generator.change(object, this.#schema, { damage: this.#generator.chance(0.35), within });
  }

  /** Undefined unless both have created it alike. */
  async #create(object: Json): Promise<Pair<HttpResponse> | undefined> {
    const path = collectionOf(this.#subject);
    const isApply = this.#generator.chance(0.3);
    const request = isApply
      ? { method: 'PATCH', path: `${path}/${object.metadata.name}${this.#query('first')}`, type: applyType, body: object }
      : { method: 'POST', path: path + this.#query('first'), body: object };
    const responses = await this.#compare(isApply ? 'apply' : 'create', () => request);
    return responses && responses[1].code < 300 ? responses : undefined;
  }

  /** Each server gets the change as a change of its own object. */
  #write(object: string, stored: Pair<HttpResponse>, config: Json): Promise<Pair<HttpResponse> | undefined> {
    const generator = this.#generator;
    const verb = generator.pick(verbs);
    const status = this.#subject.hasStatus && !this.#subject.dryRun && generator.chance(0.25) ? 'status' : undefined;
    const path = `${object}${status ? '/status' : ''}${this.#query(generator.pick(['first', 'second']))}`;
    const label = status ? `${verb}/status` : verb;
    if (verb === 'apply') {
      const { apiVersion, kind, metadata } = config;
      const base = status ? { apiVersion, kind, metadata: { name: metadata.name }, status: {} } : config;
      const body = renamed(changed(base, this.#change(base, status)), metadata.name);
      const force = generator.chance(0.5);
      return this.#compare(label, () => ({ method: 'PATCH', path: `${path}&force=${force}`, type: applyType, body }));
    }
    const planned = this.#change(stored[1].body, status);
    // The two objects may differ in an accepted way.
    if (valueAt(stored[0].body, planned.path.slice(0, -1)) == null) return Promise.resolve(stored);
    const onlyItem = verb === 'strategic' && generator.chance(0.5);
    return this.#compare(label, (side) => {
      const { body } = stored[side]!;
      const change = withOwnClusterIp(withOwnNames(planned, body), body, stored[1].body);
      if (verb === 'update') return { method: 'PUT', path, body: changed(body, change) };
      if (verb === 'json') return { method: 'PATCH', path, type: 'application/json-patch+json', body: jsonPatchOf(body, change) };
      const type = `application/${verb === 'merge' ? '' : 'strategic-'}merge-patch+json`;
      return { method: 'PATCH', path, type, body: mergePatchOf(body, change, onlyItem) };
    });
  }

  #query(manager: string): string {
    const validation = this.#generator.pick(['Warn', 'Warn', 'Strict', 'Ignore']);
    return `?fieldManager=${manager}&fieldValidation=${validation}${this.#subject.dryRun ? '&dryRun=All' : ''}`;
  }

  #both(requestFor: (side: number) => Request): Promise<Pair<HttpResponse>> {
    return Promise.all([this.#servers[0].request(requestFor(0)), this.#servers[1].request(requestFor(1))]);
  }

  /** Undefined if the responses differ so much that the story cannot continue. */
  async #compare(verb: string, requestFor: (side: number) => Request): Promise<Pair<HttpResponse> | undefined> {
    const { isCustom, apiVersion, kind, dryRun } = this.#subject;
    const plain = requestFor(1);
    const fits = ({ body }: Request) => checkObject(body, messageName(apiVersion, kind)).errors.length === 0;
    const inProtobuf = this.#generator.chance(0.4) && !isCustom && plain.method !== 'PATCH' && fits(plain) && fits(requestFor(0));
    this.#story.push(inProtobuf ? { ...plain, type: protobufType } : plain);
    const answers = await this.#both((side) => {
      const request = requestFor(side);
      return inProtobuf ? { ...request, type: protobufType, body: encodeProtobuf(request.body) } : request;
    });
    const { codes, findings } = this.#result;
    codes[answers[1].code] = (codes[answers[1].code] ?? 0) + 1;
    let lines = differences(...((dryRun ? answers.map(withoutControllers) : answers) as Pair<HttpResponse>));
    // The stored object, for a client that accepts only Protobuf.
    if (lines.length === 0 && inProtobuf && !dryRun && answers[1].code < 300) {
      const path = `${collectionOf(this.#subject)}/${answers[1].body.metadata.name}`;
      lines = differences(...(await this.#both(() => ({ method: 'GET', path, accept: protobufType }))));
    }
    const found = lines.map((line) => ({ line: `${kind} ${verb}: ${line}`, story: [...this.#story], answers }));
    findings.push(...found);
    return found.every(isHarmless) ? answers : undefined;
  }
}

const renamed = (object: Json, name: string) => ({ ...object, metadata: { ...object.metadata, name } });

/** A copied value may name the token volume of a pod, whose name is random. */
function withOwnNames(change: Change, object: Json): Change {
  const pattern = /kube-api-access-\w{5}/g;
  const [own] = JSON.stringify(object).match(pattern) ?? [];
  return own ? JSON.parse(JSON.stringify(change).replace(pattern, own)) : change;
}

/** A value that is copied from Kubernetes' Service may be its cluster IP, which is random too. */
function withOwnClusterIp(change: Change, object: Json, source: Json): Change {
  const [own, copied] = [object.spec?.clusterIP, source.spec?.clusterIP];
  if (!own || !copied || own === copied) return change;
  return JSON.parse(JSON.stringify(change).replaceAll(`"${copied}"`, `"${own}"`));
}

/** A name other than the stored example's. Some kinds derive their name from their spec. */
function otherName(object: Json): Json {
  const text = JSON.stringify(object);
  if (object.kind === 'APIService') return renamed(JSON.parse(text.replaceAll('g.example', 'h.example')), 'v1.h.example.com');
  if (object.kind === 'CustomResourceDefinition')
    return renamed(JSON.parse(text.replaceAll('heel', 'hale')), 'whales.example.com');
  return renamed(object, object.kind === 'IPAddress' ? '10.44.0.8' : 'other');
}

/** Controllers inside kube-apiserver write the status of these kinds. */
function withoutControllers(response: HttpResponse): HttpResponse {
  const { status: _, ...body } = response.body;
  if (!['APIService', 'CustomResourceDefinition', 'FlowSchema'].includes(body.kind)) return response;
  const managedFields = body.metadata.managedFields?.filter(({ subresource }: Json) => subresource !== 'status');
  return { ...response, body: { ...body, metadata: { ...body.metadata, managedFields } } };
}

/** Runs `stories` stories for each kind whose name matches `only`. Each has up to five writes. Reads come first, while both servers have the same objects. */
export async function compareServers(servers: Pair<Server>, options: Options): Promise<Result> {
  const { seed, stories, reads = stories * readsPerStory, only = /./, onKind } = options;
  const result: Result = { codes: {}, readCodes: {}, findings: [], skipped: [] };
  const subjects = [...customSubjects];
  for (const subject of builtInSubjects) {
    const { body } = await servers[1].request({ method: 'GET', path: rootOf(subject) });
    if (body.resources?.some(({ name }: Json) => name === subject.plural)) subjects.unshift(subject);
    else result.skipped.push(subject.kind);
  }
  await prepare(servers, subjects);

  for (const [index, subject] of subjects.entries()) {
    if (!only.test(subject.kind)) continue;
    const collection = collectionOf(subject);
    await settled(servers[1], { method: 'GET', path: collection });
    const dice = new ChangeGenerator({}, seededRandom(seed * 1_000 + index));
    await new Reads(servers, subject, { collection, dice, result }).run(reads);
  }
  onKind?.(result.findings);

  const documents = new Map<string, Json>();
  for (const [index, subject] of subjects.entries()) {
    if (!only.test(subject.kind)) continue;
    const schemaIn = ({ components }: Json) =>
      Object.values<Json>(components.schemas).find((each) => each['x-kubernetes-group-version-kind']?.[0].kind === subject.kind);
    const path = `/openapi/v3${rootOf(subject)}`;
    const document = documents.get(path) ?? (await settled(servers[1], { method: 'GET', path }, schemaIn));
    if (!subject.isCustom) documents.set(path, document);
    const generator = new ChangeGenerator(document.components.schemas, seededRandom(seed * 1_000 + index));
    const teller = new Stories(servers, subject, { schema: schemaIn(document), generator, result });
    const before = result.findings.length;
    for (let number = 0; number < stories; number++) await teller.report(number);
    onKind?.(result.findings.slice(before));
  }
  return result;
}
