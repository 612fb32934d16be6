/** Answers a DNS query from the cluster's names, configured names, the cache, or another server. */
import { type Answer, decode, encode, encodingLength, type Packet } from 'dns-packet';
import type { Random } from '../../lib/random.ts';
import type { AnswerCache } from './cache.ts';
import type { Forwarder } from './forwarder.ts';
import { codeOf, idOf, isTruncated, type Question, readQuestion } from './message.ts';
import type { DnsMetrics } from './metrics.ts';
import { addressRecords, type Reply, ttl, type Zone } from './zone.ts';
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

const cnameType = 5;
const typeNames = new Map([
  [1, 'A'],
  [cnameType, 'CNAME'],
  [6, 'SOA'],
  [12, 'PTR'],
  [16, 'TXT'],
  [28, 'AAAA'],
  [33, 'SRV'],
  [255, 'ANY'],
]);
/** ExternalName Services can form a cycle. */
const aliasesMax = 8;
const plainBytesMax = 512;
/** Fits into a packet on any network path. */
const ourBytesMax = 1_232;
/** TCP's length prefix has 16 bits. */
const messageBytesMax = 65_535;
const flags = { authoritative: 0x0400, truncated: 0x0200, desired: 0x0100, available: 0x0080 };
const codes = { NOERROR: 0, FORMERR: 1, SERVFAIL: 2, NXDOMAIN: 3 };

export class Resolver {
  readonly #options: ResolverOptions;
  readonly #known = new ZoneAnswerCache();

  constructor(options: ResolverOptions) {
    this.#options = options;
  }

  /** Undefined: do not answer. Questions about the cluster's names are answered at once. */
  answer(query: Buffer, { tcp = false, client = '' } = {}): Buffer | Promise<Buffer> | undefined {
    if (query.length < 12 || (query[2]! & 0x80) !== 0) return undefined;
    const known = tcp ? undefined : this.#known.get(query, this.#options.zone.revision);
    if (known) return known;
    const question = readQuestion(query);
    // Other opcodes are for authoritative servers.
    if (!question || (query[2]! & 0x78) !== 0) return failure(query, undefined, codes.FORMERR);
    const reply = this.#ownReply(question, client);
    const toFit = (answer: Buffer) => (tcp ? answer : fitting(answer, query, question));
    if (!reply) return this.#foreign(query, question, tcp).then(toFit);
    if (reply.follow && reply.answers.length > 0 && question.type !== cnameType)
      return this.#resolveAlias(reply.follow, question.type).then((more) =>
        toFit(this.#encode(query, question, reply, [...reply.answers, ...more])),
      );
    const { answers } = reply;
    // Many clients use only the first address, so the order rotates.
    const first = answers.length > 1 ? this.#options.random.int(answers.length) : 0;
    const answer = toFit(this.#encode(query, question, reply, [...answers.slice(first), ...answers.slice(0, first)]));
    if (!tcp && answers.length <= 1 && !reply.dependsOnClient) this.#known.put(query, answer);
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

  async #foreign(query: Buffer, question: Question, tcp: boolean): Promise<Buffer> {
    const { cache, forwarder, metrics } = this.#options;
    const remembered = cache.get(query, question);
    metrics?.cached(remembered !== undefined);
    if (remembered) return remembered;
    const answer = (await forwarder.ask(query, question, { tcp })) ?? failure(query, question, codes.SERVFAIL);
    cache.put(query, question, answer);
    return answer;
  }

  #encode(query: Buffer, question: Question, reply: Reply, answers: Answer[]): Buffer {
    const { zone } = this.#options;
    const soa: Answer = {
      type: 'SOA',
      name: question.name.endsWith('.arpa') ? question.name.split('.').slice(-2).join('.') : zone.domain,
      ttl,
      data: {
        mname: `ns.dns.${zone.domain}`,
        rname: `hostmaster.${zone.domain}`,
        serial: 1,
        refresh: 7200,
        retry: 1800,
        expire: 86400,
        minimum: ttl,
      },
    };
    const packet: Packet = {
      type: 'response',
      id: idOf(query),
      flags: flags.authoritative | flags.available | (query.readUInt16BE(2) & flags.desired) | codes[reply.code],
      questions: [{ type: (typeNames.get(question.type) ?? `UNKNOWN_${question.type}`) as 'A', name: question.name }],
      answers,
      authorities: answers.length === 0 ? [soa] : [],
      additionals: [...(reply.additionals ?? []), ...(offeredBytes(query, question) ? [ourOptions] : [])],
    };
    const message = encodeLimited(packet);
    // Copy the name as it was written: some clients randomize its case and compare.
    query.copy(message, 12, 12, question.end);
    return message;
  }

  /** The addresses of an alias's target, which may be an alias too; empty when it cannot be resolved now. */
  async #resolveAlias(name: string, type: number, left = aliasesMax): Promise<Answer[]> {
    const typeName = typeNames.get(type);
    if (typeName !== 'A' && typeName !== 'AAAA') return [];
    const query = encode({ type: 'query', id: 0, flags: flags.desired, questions: [{ type: typeName, name }] });
    const own = this.#ownReply({ name, type });
    if (own?.follow && left > 0) return [...own.answers, ...(await this.#resolveAlias(own.follow, type, left - 1))];
    if (own) return own.answers;
    const question = readQuestion(query) as Question;
    const short = await this.#foreign(query, question, false);
    const whole = isTruncated(short) ? await this.#foreign(query, question, true) : short;
    // Not every server supports TCP.
    return decode(codeOf(whole) === codes.SERVFAIL ? short : whole).answers ?? [];
  }
}

/** Leaves out the records that no message can hold: first the additional ones, then answers, with the flag for truncation. */
function encodeLimited(packet: Packet): Buffer {
  if (encodingLength(packet) <= messageBytesMax) return encode(packet);

  const { answers = [], additionals = [] } = packet;
  const bare = { ...packet, answers: [] as Answer[], additionals: additionals.filter((one) => one === ourOptions) };
  let bytes = encodingLength(bare);
  for (const answer of answers) {
    bytes += encodingLength({ answers: [answer] }) - encodingLength({});
    if (bytes > messageBytesMax) return encode({ ...bare, flags: (packet.flags ?? 0) | flags.truncated });
    bare.answers.push(answer);
  }
  return encode(bare);
}

const ourOptions: Answer = {
  type: 'OPT',
  name: '.',
  udpPayloadSize: ourBytesMax,
  extendedRcode: 0,
  ednsVersion: 0,
  flags: 0,
  flag_do: false,
  options: [],
};

/** The largest UDP answer that the client accepts; undefined if it advertises none. */
function offeredBytes(query: Buffer, { end }: Question): number | undefined {
  const hasOptions =
    query.readUInt16BE(10) > 0 && query.length >= end + 5 && query[end] === 0 && query.readUInt16BE(end + 1) === 41;
  return hasOptions ? query.readUInt16BE(end + 3) : undefined;
}

/** Replaces an oversized answer with a truncated one, so that the client retries over TCP. */
function fitting(answer: Buffer, query: Buffer, question: Question): Buffer {
  const bytesMax = Math.max(plainBytesMax, offeredBytes(query, question) ?? 0);
  if (answer.length <= bytesMax) return answer;
  const short = failure(query, question, codes.NOERROR);
  short[2]! |= flags.truncated >> 8;
  return short;
}

function failure(query: Buffer, question: Question | undefined, code: number): Buffer {
  const message = Buffer.alloc(question?.end ?? 12);
  query.copy(message, 0, 0, message.length);
  message.writeUInt16BE(0x8000 | flags.available | (query.readUInt16BE(2) & flags.desired) | code, 2);
  message.writeUInt16BE(question ? 1 : 0, 4);
  message.fill(0, 6, 12);
  return message;
}
