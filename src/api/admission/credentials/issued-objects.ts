/** Admission: records who creates an object that yields a credential. The record is written and deleted with the object. */
import type { CertificateSigningRequest } from '../../../machinery/kinds/kind-types.ts';
import type { KubeObject, Secret } from '../../../machinery/kinds/types.ts';
import { makersOf } from '../../access/issued/makers.ts';
import { deleteRecord, issuedKey, type ObjectRecord, putRecord, recordIdFrom } from '../../access/issued/records.ts';
import { bootstrapSecretType } from '../../access/tokens/bootstrap-tokens.ts';
import { isAbout } from '../lookups.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../types.ts';
import { clientSigner } from './certificates.ts';

const objectIn = ({ object, oldObject }: AdmissionRequest) => (object ?? oldObject) as KubeObject;

function recordTypeOf(request: AdmissionRequest): ObjectRecord['type'] | undefined {
  if (isAbout(request, 'certificates.k8s.io', 'certificatesigningrequests', ['CREATE', 'DELETE']))
    return (objectIn(request) as CertificateSigningRequest).spec?.signerName === clientSigner ? 'certificate-request' : undefined;
  if (!isAbout(request, '', 'secrets', ['CREATE', 'DELETE'])) return undefined;

  const { type } = objectIn(request) as Secret;
  if (type === bootstrapSecretType) return 'bootstrap-token';
  return type === 'kubernetes.io/service-account-token' ? 'token-secret' : undefined;
}

export const issuedObjects: AdmissionPlugin = {
  name: 'IssuedObjects',
  handles: (request) => recordTypeOf(request) !== undefined,
  validate(request, { store, clock }) {
    const { name, namespace, uid = '', finalizers = [] } = objectIn(request).metadata;
    const id = recordIdFrom(uid);
    if (request.operation === 'DELETE') {
      // The token outlasts the request if a finalizer holds its Secret. Its record is swept later.
      if (finalizers.length === 0 && store.get(issuedKey(id))) request.with.operations.push(deleteRecord(id));
      return;
    }

    const type = recordTypeOf(request);
    const { madeBy, conditions } = makersOf(store, request.target.user);
    if (!type || madeBy.length === 0) return;
    const { group, plural } = request.target.resolved.kind;
    const object = { resource: `${group || 'core'}/${plural}`, namespace, name, uid };
    request.with.conditions.push(...conditions);
    request.with.operations.push(putRecord(id, { type, madeBy, madeMs: clock.wallMs(), object }));
  },
};
