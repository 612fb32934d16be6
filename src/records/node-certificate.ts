/** A worker's kubelet serving certificate: the worker generates the key, and a node with the CA signs. */
import { isIP } from 'node:net';
import { canonical } from '../lib/net/addresses.ts';
import { NodeError } from '../lib/node-error.ts';
import { certificateRequest, extensions, requestedKey, subjectName } from './certificate-form.ts';
import type { CaRecord, MemberRecord } from './cluster-records.ts';
import { keyToPem, type PkiHost, signCertificate } from './pki.ts';

const secondsMax = 365 * 86_400;
const loopback = ['localhost', '127.0.0.1', '::1'];
/** The names by which pods know the API. A node may have such a name, and must not be able to impersonate the API. */
const namesOfApi = /^kubernetes(\.|$)/;

export interface NodeCertificateRequest {
  /** PKCS #10, PEM. */
  request: string;
  /** The node's addresses, besides loopback. */
  addresses: string[];
}

/** Generates a key and the signing request. */
export async function createCertificateRequest(
  nodeName: string,
  addresses: string[],
  { keys }: Pick<PkiHost, 'keys'>,
): Promise<{ key: string; body: NodeCertificateRequest }> {
  const { publicKey, privateKey } = keys.ecdsa();
  const request = certificateRequest(subjectName([['CN', nodeName]]), publicKey, privateKey);
  return { key: keyToPem(privateKey), body: { request, addresses } };
}

/**
 * Signs only for the node itself, whatever the request says: its name, and addresses that no other node has. Throws NodeError
 * 'MemberRefused'. Returns PEM.
 */
export async function signNodeCertificate(
  ca: CaRecord,
  { request, addresses }: NodeCertificateRequest,
  node: Pick<MemberRecord, 'id' | 'nodeName'>,
  members: readonly MemberRecord[],
  host: PkiHost,
): Promise<string> {
  const taken = new Set(members.filter(({ id }) => id !== node.id).map(({ apiAddress }) => canonical(apiAddress)));
  const foreign = addresses.filter((address) => !isIP(address) || taken.has(canonical(address)));
  if (foreign.length > 0) {
    throw new NodeError(
      'MemberRefused',
      `refusing to issue ${node.nodeName} a certificate for ${foreign.join(', ')}: the address does not belong to that node`,
    );
  }
  const publicKey = requestedKey(request);
  if (!publicKey) throw new NodeError('MemberRefused', 'the certificate signing request has an invalid signature');
  const names = [...(namesOfApi.test(node.nodeName) ? [] : [node.nodeName]), ...loopback, ...addresses];
  const own = [extensions.signs, extensions.usage('server'), extensions.names(names)];
  const subject = subjectName([['CN', node.nodeName]]);
  return signCertificate(ca, { subject, publicKey, seconds: secondsMax, extensions: own }, host);
}
