/** DNS messages, which any pod and any upstream server can send. A malformed one reads as undefined, so nothing may throw. */
import { type Answer, encode } from 'dns-packet';
import { readQuestion, readSections } from '../../../../src/network/dns/message.ts';
import { writeResponse } from '../../../../src/network/dns/response.ts';
import { length, type Reader } from '../reader.ts';

const name = 'www.example';
const messageOf = (answers: Answer[]) => encode({ type: 'response', questions: [{ type: 'A', name }], answers });

function rewrite(bytes: Uint8Array): Buffer | undefined {
  const message = Buffer.from(bytes);
  const question = readQuestion(message);
  const sections = question && readSections(message, question);
  return sections && writeResponse(message, question, { flags: 0, ...sections }, 65_535);
}

const sample = messageOf([
  { type: 'CNAME', name, data: 'edge.example' },
  { type: 'MX', name, data: { exchange: 'mail.example' } },
  { type: 'SRV', name, data: { port: 1, target: 'edge.example' } },
  { type: 'SOA', name, data: { mname: 'ns.example', rname: 'admin.example' } },
]);

const aliases = (count: number) =>
  messageOf(
    Array.from({ length: count }, (_, index) => ({ type: 'CNAME', name: `a${index}.${name}`, data: `a${index + 1}.${name}` })),
  );

export const readers: Reader<Uint8Array>[] = [
  {
    name: 'DNS message',
    read: rewrite,
    isRefusal: () => false,
    growths: [length('aliases', 100, aliases)],
    samples: [sample, rewrite(sample)!],
  },
];
