/** The certificate of a worker's own server, its kubelet port: the machine makes the key, a machine that has the authority signs. */
import { isIP } from 'node:net';
import { canonical } from '../lib/addresses.ts';
import { NodeError } from '../lib/node-error.ts';
import { certificateRequest, extensions, requestedKey, subjectName } from './certificate-form.ts';
import type { AuthorityRecord, MemberRecord } from './cluster-records.ts';
import { keyToPem, type PkiHost, signCertificate } from './pki.ts';

const secondsMax = 365 * 86_400;
const loopback = ['localhost', '127.0.0.1', '::1'];
/** The names by which pods know the API. A machine may have such a name, and must not be taken for it. */
const namesOfApi = /^kubernetes(\.|$)/;

export interface CertificateQuestion {
  /** PKCS #10, PEM. */
  request: string;
  /** The addresses at which the machine is reached, besides loopback. */
  addresses: string[];
}

/** Makes a key, and what a signer needs to know. */
export async function askedCertificate(
  nodeName: string,
  addresses: string[],
  { keys }: Pick<PkiHost, 'keys'>,
): Promise<{ key: string; question: CertificateQuestion }> {
  const { publicKey, privateKey } = keys.ecdsa();
  const request = certificateRequest(subjectName([['CN', nodeName]]), publicKey, privateKey);
  return { key: keyToPem(privateKey), question: { request, addresses } };
}

/**
 * Signs for the machine itself only, whatever the request says: its name, and addresses that no other machine has. Throws NodeError
 * 'MemberRefused'. Returns PEM.
 */
export async function signMachineCertificate(
  authority: AuthorityRecord,
  { request, addresses }: CertificateQuestion,
  machine: Pick<MemberRecord, 'id' | 'nodeName'>,
  members: readonly MemberRecord[],
  host: PkiHost,
): Promise<string> {
  const taken = new Set(members.filter(({ id }) => id !== machine.id).map(({ apiAddress }) => canonical(apiAddress)));
  const foreign = addresses.filter((address) => !isIP(address) || taken.has(canonical(address)));
  if (foreign.length > 0) {
    throw new NodeError(
      'MemberRefused',
      `refusing to issue ${machine.nodeName} a certificate for ${foreign.join(', ')}: the address does not belong to that node`,
    );
  }
  const publicKey = requestedKey(request);
  if (!publicKey) throw new NodeError('MemberRefused', 'the certificate signing request has an invalid signature');
  const names = [...(namesOfApi.test(machine.nodeName) ? [] : [machine.nodeName]), ...loopback, ...addresses];
  return signCertificate(
    authority,
    {
      subject: subjectName([['CN', machine.nodeName]]),
      publicKey,
      seconds: secondsMax,
      extensions: [extensions.signs, extensions.usage('server'), extensions.names(names)],
    },
    host,
  );
}
