/** Sends one query, and describes the response. dns-packet reads it, which shares no code with what wrote it. */
import { createSocket } from 'node:dgram';
import { connect } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { type Answer, decode, encode, type OptAnswer, type RecordType } from 'dns-packet';

export interface Target {
  address: string;
  udp: number;
  tcp: number;
}

export interface Query {
  name: string;
  type: string;
  tcp?: boolean;
  /** The second word of the header. Default: recursion desired. */
  flags?: number;
  edns?: { bytes: number; version?: number; dnssec?: boolean };
}

/** The aspects of a response, each as a text. */
export type Observation = Record<string, string>;

/** Far longer than either server waits for another. */
const timeoutMs = 60_000;
const id = 0x1234;

export function encodeQuery({ name, type, flags = 0x0100, edns }: Query): Buffer {
  const options = edns && {
    type: 'OPT',
    name: '.',
    udpPayloadSize: edns.bytes,
    ednsVersion: edns.version,
    flags: edns.dnssec ? 0x8000 : 0,
  };
  return encode({
    id,
    flags,
    questions: [{ name, type: type as RecordType }],
    additionals: options ? [options as OptAnswer] : [],
  });
}

function byUdp({ address, udp }: Target, query: Buffer): Promise<Buffer | undefined> {
  const socket = createSocket('udp4');
  return new Promise((resolve) => {
    const end = (message?: Buffer) => {
      clearTimeout(timer);
      socket.close();
      resolve(message);
    };
    const timer = setTimeout(end, timeoutMs);
    socket.once('message', end).send(query, udp, address);
  });
}

/** Closes its side after the query, as netcat does. */
async function byTcp({ address, tcp }: Target, query: Buffer): Promise<Buffer | undefined> {
  const socket = connect({ host: address, port: tcp, signal: AbortSignal.timeout(timeoutMs) });
  socket.end(Buffer.concat([Uint8Array.of(query.length >> 8, query.length), query]));
  // A reset is observed as no response.
  const received = await buffer(socket).catch(() => undefined);
  return received?.length ? received.subarray(2) : undefined;
}

/** The serial of a zone is a time. Names are compared without their case, which the cache of CoreDNS takes from an earlier query. */
function recordText(record: Answer): string {
  const { data } = record as { data: unknown };
  const text =
    record.type === 'TXT'
      ? String(data)
      : typeof data === 'string'
        ? data
        : JSON.stringify({ ...(data as object), serial: undefined });
  return `${record.name} ${record.type} ${text}`.toLowerCase();
}

/** Addresses rotate, but a client needs each alias before its target. */
function sectionText(records: readonly Answer[]): string {
  const firstOther = records.findIndex(({ type }) => type !== 'CNAME');
  const texts = records.map(recordText);
  return [...texts.splice(0, firstOther < 0 ? texts.length : firstOther), ...texts.sort()].join('\n');
}

/** A cached record counts down, so only its limit is compared. */
const ttlText = (records: readonly Answer[]) =>
  String([0, 5, 30, Number.POSITIVE_INFINITY].find((limit) => records.every((one) => (one as { ttl: number }).ttl <= limit)));

export async function ask(target: Target, query: Query): Promise<Observation> {
  const message = await (query.tcp ? byTcp : byUdp)(target, encodeQuery(query));
  if (!message) return { code: 'no response' };

  const packet = decode(message);
  const { questions = [], answers = [], authorities = [], additionals = [] } = packet;
  const options = additionals.find((record) => record.type === 'OPT');
  const others = additionals.filter((record) => record !== options);
  const { rcode, opcode } = packet as unknown as { rcode: string; opcode: string };
  const bytesMax = query.tcp ? 65_535 : Math.max(512, query.edns?.bytes ?? 0);
  return {
    code: options?.extendedRcode ? 'BADVERS' : rcode,
    header: `${packet.id} ${packet.type} ${opcode}`,
    question: JSON.stringify(questions),
    ...Object.fromEntries((['aa', 'tc', 'rd', 'ra', 'ad', 'cd'] as const).map((flag) => [flag, String(packet[`flag_${flag}`])])),
    edns: options ? `version ${options.ednsVersion}, flags ${options.flags}` : 'none',
    fits: String(message.length <= bytesMax),
    answers: sectionText(answers),
    authorities: sectionText(authorities),
    additionals: sectionText(others),
    ttl: ttlText([...answers, ...authorities, ...others]),
  };
}
