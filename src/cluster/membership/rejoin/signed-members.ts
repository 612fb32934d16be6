/** A member list that the cluster's CA has signed for one request. A node can trust it without knowing its sender. Pure. */
import { createPrivateKey, createPublicKey, sign, verify, X509Certificate } from 'node:crypto';
import type { Member } from '../../../peer/peer-protocol.ts';
import type { CaRecord } from '../../../records/cluster-records.ts';
import type { SignedMembers } from '../../../rpc/peer-requests.ts';

export interface MembersRequest {
  from: string;
  nonce: string;
}

const keyFormat = { type: 'spki', format: 'der' } as const;
const signedText = ({ from, nonce }: MembersRequest, members: Member[]) =>
  Buffer.from(JSON.stringify(['kontiki members', from, nonce, members]));

/** In base64. It stays the same when the certificate is renewed. */
export const caPublicKeyOf = ({ cert }: CaRecord): string =>
  new X509Certificate(cert).publicKey.export(keyFormat).toString('base64');

export function signMembers({ key, former = [] }: CaRecord, request: MembersRequest, members: Member[]): SignedMembers {
  const signature = sign('sha256', signedText(request, members), createPrivateKey(key)).toString('base64');
  return { members, bridges: former.map(({ bridge }) => bridge).reverse(), signature };
}

/** Whether this CA, or a successor that it has cross-signed, made the signature. Throws if `signed` is malformed. */
export function isSignedBy(caPublicKey: string, request: MembersRequest, signed: SignedMembers): boolean {
  let key = createPublicKey({ key: Buffer.from(caPublicKey, 'base64'), ...keyFormat });
  for (const bridge of signed.bridges) {
    const certificate = new X509Certificate(bridge);
    // The CA also signs the certificates of users and workers.
    if (certificate.ca && certificate.verify(key)) key = certificate.publicKey;
  }

  return verify('sha256', signedText(request, signed.members), key, Buffer.from(signed.signature, 'base64'));
}
