/** Answers a DNS query from the cluster's names, configured names, the cache, or another server. */
import { encode } from 'dns-packet';
import type { Random } from '../../lib/random.ts';
import type { AnswerCache } from './cache.ts';
import type { Forwarder } from './forwarder.ts';
import {
  codes,
  flags,
  flagsOf,
  hasAnswers,
  headerBytes,
  isFailure,
  isResponse,
  isTruncated,
  type Question,
  readEdns,
  readQuestion,
  readSections,
  types,
  type WireRecord,
} from './message.ts';
import type { DnsMetrics } from './metrics.ts';
import { acceptedBytes, wireRecordOf, writeFailure, writeResponse } from './response.ts';
import { reverseZoneOf } from './reverse-names.ts';
import { addressRecords, type Reply, soaRecord, ttl, type Zone } from './zone.ts';
import { ZoneAnswerCache } from './zone-answer-cache.ts';

export interface ResolverOptions {
  zone: Zone;
  /** Names with fixed addresses. */
  hosts: ReadonlyMap<string, readonly string[]>;
  /** The pods' search domains, if known. */
  searches?: () => readonly string[];
  cache: AnswerCache;
  forwarder: Forwarder;
  random: Random;
  metrics?: Pick<DnsMetrics, 'cached'>;
}

const typeNames = new Map(Object.entries(types).map(([name, type]) => [type, name]));
/** ExternalName Services can form a cycle. A longer chain fails. */
const aliasesMax = 10;
/** The response code for an EDNS version other than 0. */
const badVersion = 16;
const ownFlags = flags.authoritative | flags.available;

/** What an alias leads to. */
interface Target {
  records: WireRecord[];
  isPartial?: boolean;
}

export class Resolver {
  readonly #options: ResolverOptions;
  readonly #known = new ZoneAnswerCache();
  /** The SOA records of the cluster's domain and the two reverse zones. */
  readonly #authorities = new Map<string, WireRecord[]>();

  constructor(options: ResolverOptions) {
    this.#options = options;
  }

  /** Undefined: do not answer. Questions about the cluster's names are answered at once. */
  answer(query: Buffer, { tcp = false, client = '' } = {}): Buffer | Promise<Buffer> | undefined {
    if (query.length < headerBytes || isResponse(query)) return undefined;
    const known = tcp ? undefined : this.#known.get(query, this.#options.zone.revision);
    if (known) return known;

    const question = readQuestion(query);
    // Other opcodes are for authoritative servers.
    if (flagsOf(query) & flags.opcode) return writeFailure(query, question, codes.NOTIMP);
    if (!question) return writeFailure(query, undefined, codes.FORMERR);
    if (readEdns(query, question)?.version) return writeFailure(query, question, badVersion);

    const bytesMax = acceptedBytes(query, question, tcp);
    const reply = this.#ownReply(question, client);
    if (!reply) return this.#answerForeign(query, question, tcp, bytesMax);
    if (question.type === types.AXFR || question.type === types.IXFR) return writeFailure(query, question, codes.REFUSED);
    if (reply.follow) return this.#answerAlias(query, question, reply, bytesMax);

    const answer = this.#write(query, question, reply, bytesMax);
    if (!tcp && reply.answers.length <= 1 && !reply.dependsOnClient) this.#known.put(query, answer);
    return answer;
  }

  #ownReply({ name, type }: Pick<Question, 'name' | 'type'>, client?: string): Reply | undefined {
    const { zone, hosts, searches = () => [] } = this.#options;
    const typeName = typeNames.get(type) ?? '';
    const appended = searches().find((domain) => name.endsWith(`.${domain}`));
    const shorter = appended ? name.slice(0, -appended.length - 1) : '';
    // A single label may be a host name in that domain.
    const ips = hosts.get(name) ?? (shorter.includes('.') ? hosts.get(shorter) : undefined);
    if (ips) return { code: 'NOERROR', answers: addressRecords(name, typeName, ips) };
    return zone.resolve(name, typeName, client);
  }

  async #answerForeign(query: Buffer, question: Question, tcp: boolean, bytesMax: number): Promise<Buffer> {
    const answer = await this.#foreign(query, question, tcp);
    // Many servers leave out all records if some do not fit, and not every client retries over TCP.
    const isEmptied = !tcp && isTruncated(answer) && !hasAnswers(answer);
    return fitting(isEmptied ? await this.#completed(query, question, answer) : answer, query, question, bytesMax);
  }

  /** Repeats a query over TCP. Not every server supports that. */
  async #completed(query: Buffer, question: Question, truncated: Buffer): Promise<Buffer> {
    const whole = await this.#foreign(query, question, true);
    return isFailure(whole) ? truncated : whole;
  }

  async #foreign(query: Buffer, question: Question, tcp: boolean): Promise<Buffer> {
    const { cache, forwarder, metrics } = this.#options;
    const remembered = cache.get(query, question);
    metrics?.cached(remembered !== undefined);
    if (remembered) return remembered;

    const answer = await forwarder.ask(query, question, { tcp });
    // A timeout is not cached: the server may have the answer by the client's next try.
    if (answer) cache.put(query, question, answer);
    return answer ?? writeFailure(query, question, codes.SERVFAIL);
  }

  /** Many clients use only the first address, so the order rotates. */
  #rotated<T>(records: readonly T[]): readonly T[] {
    const first = records.length > 1 ? this.#options.random.int(records.length) : 0;
    return first === 0 ? records : [...records.slice(first), ...records.slice(0, first)];
  }

  #authoritiesOf(name: string): WireRecord[] {
    const zone = reverseZoneOf(name) ?? this.#options.zone.domain;
    return this.#authorities.getOrInsertComputed(zone, () => [wireRecordOf(soaRecord(zone))]);
  }

  #write(query: Buffer, question: Question, { code, answers, additionals = [] }: Reply, bytesMax: number): Buffer {
    // Of thousands of records, only those that fit are converted.
    const content = {
      flags: ownFlags | codes[code],
      answers: this.#rotated(answers).values().map(wireRecordOf),
      authorities: answers.length === 0 ? this.#authoritiesOf(question.name) : [],
      additionals: additionals.values().map(wireRecordOf),
    };
    return writeResponse(query, question, content, bytesMax);
  }

  /** The alias alone would tell the client that the name has no address, so a failure for its target is passed on. */
  async #answerAlias(query: Buffer, question: Question, first: Reply, bytesMax: number): Promise<Buffer> {
    const answers = first.answers.map(wireRecordOf);
    let name = first.follow!;
    let own = this.#ownReply({ name, type: question.type });
    for (; own?.follow; own = this.#ownReply({ name, type: question.type })) {
      if (answers.length > aliasesMax) return writeFailure(query, question, codes.SERVFAIL);
      answers.push(...own.answers.map(wireRecordOf));
      name = own.follow;
    }

    const target: Target | undefined = own
      ? { records: this.#rotated(own.answers).map(wireRecordOf) }
      : await this.#foreignTarget(name, question.type);
    if (!target) return writeFailure(query, question, codes.SERVFAIL);
    const content = { flags: ownFlags | (target.isPartial ? flags.truncated : 0), answers: answers.concat(target.records) };
    return writeResponse(query, question, content, bytesMax);
  }

  /** Undefined if the upstream servers fail. */
  async #foreignTarget(name: string, type: number): Promise<Target | undefined> {
    const query = encode({ flags: flags.desired, questions: [{ type: type === types.A ? 'A' : 'AAAA', name }] });
    const question = readQuestion(query)!;
    const first = await this.#foreign(query, question, false);
    const answer = isTruncated(first) ? await this.#completed(query, question, first) : first;

    const records = isFailure(answer) ? undefined : readSections(answer, question)?.answers;
    const isPartial = isTruncated(answer);
    if (!records || (isPartial && !records.some((record) => record.type === type))) return undefined;
    return { records: records.map((record) => ({ ...record, ttl: Math.min(record.ttl, ttl) })), isPartial };
  }
}

/** An answer is too large if it came over TCP, or if its server ignores the client's limit. */
function fitting(answer: Buffer, query: Buffer, question: Question, bytesMax: number): Buffer {
  if (answer.length <= bytesMax) return answer;

  const sections = readSections(answer, question);
  if (!sections) return writeFailure(query, question, codes.SERVFAIL);
  return writeResponse(query, question, { flags: flagsOf(answer), ...sections }, bytesMax);
}
