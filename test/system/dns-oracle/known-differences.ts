/**
 * The differences from CoreDNS that stay, each with its reason. docs/reference/behavior/services.md has those that users can notice.
 * Keep each condition narrow: it hides every fault that it matches. Pure.
 */
import { type Difference, recordCount } from './compare.ts';

export interface KnownDifference {
  what: string;
  reason: string;
  matches: (difference: Difference) => boolean;
}

/** The codes of Kontiki and CoreDNS, if they differ. */
const codes = ({ aspect, ours, theirs }: Difference) => (aspect === 'code' ? `${ours.code} ${theirs.code}` : '');
const isOf = ({ probe }: Difference, ...sorts: string[]) => sorts.includes(probe.sort);
const asksFor = ({ probe }: Difference, ...types: string[]) => types.includes(probe.type);
const onlyWeAnswer = ({ aspect, theirs }: Difference) => aspect === 'answers' && theirs.answers === '';
const isForwarded = ({ probe }: Difference) => /\.(example|test)$/i.test(probe.name) || probe.sort === 'reverse external';
const isInCluster = ({ probe }: Difference) => /cluster\.local$/i.test(probe.name);

const deliberate: KnownDifference[] = [
  {
    what: 'a pod without a hostname has a name only below a headless Service; CoreDNS also gives it one below a cluster IP',
    reason: "each node's DNS would have to watch every pod of every Service, which overloads the leader of a large cluster",
    matches: (one) => isOf(one, 'unnamed endpoint', 'reverse unnamed endpoint') && codes(one) === 'NXDOMAIN NOERROR',
  },
  {
    what: 'namespaces count only by their Services: one without any is missing, and the name of a pod resolves in any namespace',
    reason: 'nodes do not watch namespaces. Neither answer has an address that the client did not write',
    matches: (one) =>
      (isOf(one, 'vacant') && codes(one) === 'NXDOMAIN NOERROR') ||
      (isOf(one, 'pod without namespace') && (codes(one) === 'NOERROR NXDOMAIN' || onlyWeAnswer(one))),
  },
  {
    what: 'an ExternalName fails if its target fails, or if it is a loop; CoreDNS answers without an address',
    reason: 'programs would take a failure for a missing name, and try the next search domain',
    matches: (one) =>
      /^alias (failing|refused|header|unreachable|itself)$/.test(one.probe.sort) && codes(one) === 'SERVFAIL NOERROR',
  },
  {
    what: 'an ExternalName keeps its CNAME if its target in the cluster has no such address',
    reason: 'it shows what is missing, as both do for an external target',
    matches: (one) =>
      /^alias (service|headless|nothing)$/.test(one.probe.sort) && onlyWeAnswer(one) && /^\S+ cname \S+$/.test(one.ours.answers!),
  },
  {
    what: 'after a refusal the next server is asked',
    reason: "the host's resolver does so, and its resolv.conf relies on that",
    matches: (one) =>
      one.probe.sort.startsWith('first-refusing') &&
      codes(one) === `${isOf(one, 'first-refusing ok') ? 'NOERROR' : 'NXDOMAIN'} REFUSED`,
  },
  {
    what: 'an answer counts for 4 s; CoreDNS drops it after 2 s, and on a busy host sooner',
    reason: 'the client still waits for it',
    matches: (one) => / (ms\d+|lossy)$|^two-silent/.test(one.probe.sort) && codes(one) === 'NOERROR SERVFAIL',
  },
  {
    what: 'a refusal that consists of a header keeps its code; CoreDNS makes it FORMERR',
    reason: "the client's query was well-formed",
    matches: (one) => isOf(one, 'external header') && codes(one) === 'REFUSED FORMERR',
  },
  {
    what: 'localhost, unused addresses of the cluster, and cluster names with a search domain appended are not forwarded',
    reason: 'they resolve without internet access, and no wildcard of the search domain can answer for them',
    matches: (one) =>
      (isOf(one, 'localhost', 'searched') && (one.ours.aa === 'true' || one.ours.code === 'REFUSED')) ||
      (/^reverse (unused|unready|unnamed endpoint)$/.test(one.probe.sort) &&
        one.ours.code === 'NXDOMAIN' &&
        ['aa', 'authorities', 'ttl'].includes(one.aspect)),
  },
  {
    what: 'a name exists whatever the type, and so does `_tcp.SERVICE`; CoreDNS answers some with NXDOMAIN',
    reason: 'caches take NXDOMAIN for all types, and for all names below (RFC 8020)',
    matches: (one) =>
      codes(one) === 'NOERROR NXDOMAIN' &&
      (isOf(one, 'protocol') ||
        (isOf(one, 'version') && !asksFor(one, 'TXT')) ||
        (isOf(one, 'reverse', 'reverse endpoint') && !asksFor(one, 'PTR'))),
  },
  {
    what: 'a missing name is missing for SOA and AXFR queries too',
    reason: 'CoreDNS does not look the name up',
    matches: (one) => asksFor(one, 'SOA', 'AXFR') && one.ours.code === 'NXDOMAIN' && one.aspect === 'code',
  },
  {
    what: 'the NS record and ns.dns exist in any letter case, and ns.dns for any type',
    reason: 'names have no case',
    matches: (one) =>
      (isOf(one, 'apex') && asksFor(one, 'NS') && onlyWeAnswer(one)) ||
      (isOf(one, 'server') && (codes(one) === 'NOERROR NXDOMAIN' || onlyWeAnswer(one))),
  },
  {
    what: 'a response may be complete where that of CoreDNS is truncated',
    reason: 'its cache keeps the letter case of an earlier query, which compresses worse',
    matches: ({ aspect, ours, theirs }) => aspect === 'tc' && ours.tc === 'false' && recordCount(ours) > recordCount(theirs),
  },
  {
    what: 'ANY gets addresses or the alias; CoreDNS sends no record',
    reason: 'an empty answer would say that the name has none',
    matches: (one) => asksFor(one, 'ANY') && isInCluster(one) && onlyWeAnswer(one),
  },
  {
    what: 'the name of a pod has no SRV record; CoreDNS sends one for port 0',
    reason: 'no client can use it',
    matches: (one) => isOf(one, 'pod') && one.aspect === 'answers' && one.theirs.answers!.includes('"port":0,'),
  },
  {
    what: 'a TTL below 5 s is kept, and that of dns-version is 5 s; CoreDNS raises both',
    reason: "the record's owner asks for it",
    matches: (one) =>
      one.aspect === 'ttl' &&
      isOf(one, 'external brief', 'alias brief', 'version') &&
      Number(one.ours.ttl) < Number(one.theirs.ttl),
  },
  {
    what: 'every response offers recursion; CoreDNS does so only where its upstream does',
    reason: 'nslookup would skip the server',
    matches: ({ aspect, ours }) => aspect === 'ra' && ours.ra === 'true',
  },
  {
    what: 'a cached answer is not authoritative; CoreDNS says that it is',
    reason: 'only glibc before 2.23 needed that',
    matches: (one) => one.aspect === 'aa' && one.ours.aa === 'false' && isForwarded(one),
  },
  {
    what: 'the response to an unknown opcode or EDNS version repeats the question',
    reason: 'clients match responses by it',
    matches: (one) => isOf(one, 'unusual') && one.aspect === 'question' && one.theirs.question === '[]',
  },
];

const later = 'CoreDNS 1.14 does as Kontiki does';
const endsInZero = /--0\./;

/** conda-forge has no later version. */
const ofOldVersion: KnownDifference[] = [
  {
    what: '1.8.4 takes `*` and `any` for wildcards',
    reason: later,
    matches: (one) => isOf(one, 'wildcard') && codes(one) === 'NXDOMAIN NOERROR',
  },
  {
    what: '1.8.4 answers TXT queries as if every name existed',
    reason: later,
    matches: (one) => asksFor(one, 'TXT') && codes(one) === 'NXDOMAIN NOERROR' && one.theirs.answers === '',
  },
  {
    what: '1.8.4 answers for any name below an ExternalName',
    reason: later,
    matches: (one) => isOf(one, 'below alias') && codes(one) === 'NXDOMAIN NOERROR',
  },
  {
    what: '1.8.4 ends the label of an address such as fd42:: with a dash',
    reason: later,
    matches: (one) => {
      const { aspect, ours, theirs, probe } = one;
      if (aspect === 'code') return endsInZero.test(probe.name) && codes(one) === 'NOERROR NXDOMAIN';
      const sorted = (section = '') => section.split('\n').sort().join();
      return sorted(ours[aspect]?.replaceAll('--0.', '--.')) === sorted(theirs[aspect]);
    },
  },
  {
    what: '1.8.4 asks its upstream for 2,048 bytes, whatever the client accepts',
    reason: later,
    matches: (one) => isOf(one, 'udp-only many') && !one.probe.tcp && one.aspect === 'answers' && one.ours.tc === 'true',
  },
  {
    what: '1.8.4 sends an ExternalName without addresses if they do not fit into the answer of its upstream',
    reason: 'CoreDNS 1.14 sets the flag for truncation, so that its client gets them over TCP',
    matches: (one) =>
      isOf(one, 'alias many', 'alias wide') &&
      ['answers', 'tc'].includes(one.aspect) &&
      recordCount(one.theirs) === 1 &&
      recordCount(one.ours) > 1,
  },
  {
    what: '1.8.4 fails if its upstream sends more than was asked for',
    reason: 'CoreDNS 1.14 truncates too',
    matches: (one) => isOf(one, 'external wide') && codes(one) === 'NOERROR SERVFAIL' && one.ours.answers !== '',
  },
];

export const knownDifferences = [...deliberate, ...ofOldVersion];
