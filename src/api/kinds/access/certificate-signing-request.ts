/** CertificateSigningRequest: a request for a certificate, which a user approves and a signer issues. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { CertificateSigningRequest } from '../../../machinery/kinds/kind-types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { copyJson } from '../../../machinery/values/copy.ts';
import { humanDuration } from '../../../machinery/values/duration.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { timestamp } from '../../../machinery/values/timestamps.ts';
import { ageColumn, column, nameColumn } from '../../objects/columns.ts';
import {
  checkImmutable,
  checkOneOf,
  duplicate,
  duplicateDetector,
  invalidValue,
  notPermitted,
  required,
  unsupported,
} from '../../objects/field-errors.ts';
import { validateSignerName } from './signer-name.ts';

type Spec = CertificateSigningRequest['spec'];
type Condition = NonNullable<NonNullable<CertificateSigningRequest['status']>['conditions']>[number];

const usages = [
  'any',
  'cert sign',
  'client auth',
  'code signing',
  'content commitment',
  'crl sign',
  'data encipherment',
  'decipher only',
  'digital signature',
  'email protection',
  'encipher only',
  'ipsec end system',
  'ipsec tunnel',
  'ipsec user',
  'key agreement',
  'key encipherment',
  'microsoft sgc',
  'netscape sgc',
  'ocsp signing',
  's/mime',
  'server auth',
  'signing',
  'timestamping',
];
const decisions = ['Approved', 'Denied'];
const secondsMin = 600;

export const certificateSigningRequestKind: KindDefinition<CertificateSigningRequest> = {
  group: 'certificates.k8s.io',
  kind: 'CertificateSigningRequest',
  plural: 'certificatesigningrequests',
  shortNames: ['csr'],
  namespaced: false,
  nameCheck: () => [],
  versions: [{ name: 'v1', schema: 'certificates.v1.CertificateSigningRequest' }],
  hasStatus: true,
  unownedSpec: true,
  unownedStatus: { status: 'conditions', approval: 'certificate' },
  statusSubresources: ['approval'],
  generationFields: [],

  prepare(next, previous, { creating, user }) {
    if (!creating) {
      if (previous) next.spec = copyJson(previous.spec);
      return;
    }
    next.status = {};
    next.spec ??= {} as Spec;
    const { extra: _extra, uid: _uid, ...requested } = next.spec;
    next.spec = { ...requested, ...(user ? { username: user.name, groups: [...user.groups] } : {}) };
  },

  /** Approvals can only be changed through `/approval`, and certificates only through `/status`. */
  prepareStatus(next, previous, { nowMs, subresource }) {
    const { conditions = [] } = next.status ?? {};

    const before = previous.status?.conditions ?? [];
    const byType = Map.groupBy(before, ({ type }) => type);
    const byState = Map.groupBy(before, stateOf);
    if (subresource === 'approval') {
      next.status = { ...previous.status, conditions };
    } else {
      // A signer cannot change a decision. To add or remove one is an error.
      const kept = conditions.map((each) => (decisions.includes(each.type) && byType.get(each.type)?.[0]) || each);
      next.status = { ...next.status, conditions: copyJson(kept) };
    }
    const now = timestamp(nowMs);
    for (const condition of next.status.conditions ?? []) {
      condition.lastUpdateTime ||= now;
      const former = byState.get(stateOf(condition))?.[0];
      condition.lastTransitionTime ||= former?.lastTransitionTime ?? now;
    }
    if (next.status.conditions?.length === 0) delete next.status.conditions;
  },

  validate: ({ spec }) => validateSpec(spec),

  validateUpdate: (next, previous) => checkImmutable('spec', next.spec, previous.spec),

  validateStatusUpdate({ status }, previous, subresource) {
    const errors = validateConditions(status?.conditions ?? []);
    for (const type of subresource === 'approval' ? [] : decisions) {
      const has = (of: typeof status) => of?.conditions?.some((condition) => condition.type === type);
      if (has(status) && !has(previous.status))
        errors.push(notPermitted('status.conditions', `updates may not add a condition of type "${type}"`));
    }
    const before = previous.status?.certificate;
    if (before && !sameJson(status?.certificate, before)) {
      errors.push(
        invalidValue('status.certificate', '<certificate data>', 'updates may not modify existing certificate content'),
      );
    }
    const issued = !before && status?.certificate && Buffer.from(status.certificate, 'base64').toString('latin1');
    if (issued && !issued.includes('-----BEGIN CERTIFICATE-----')) {
      errors.push(invalidValue('status.certificate', '<certificate data>', 'must contain at least one CERTIFICATE PEM block'));
    }
    const kept = new Set(status?.conditions?.map(({ type }) => type));
    for (const { type } of previous.status?.conditions ?? []) {
      if (!kept.has(type) && (decisions.includes(type) || type === 'Failed')) {
        errors.push(notPermitted('status.conditions', `updates may not remove a condition of type "${type}"`));
      }
    }
    return errors;
  },

  columns: [
    nameColumn,
    ageColumn,
    column('SignerName', ({ spec }) => spec.signerName || '<none>', 'The requested signer.'),
    column('Requestor', ({ spec }) => spec.username ?? '', 'The requesting user.'),
    column(
      'RequestedDuration',
      ({ spec }) => (spec.expirationSeconds == null ? '<none>' : humanDuration(Number(spec.expirationSeconds) * 1000)),
      'The requested validity of the certificate.',
    ),
    column('Condition', conditionCell, 'The approval and issuance status.'),
  ],

  selectableFields: { 'spec.signerName': ({ spec }) => spec?.signerName ?? '' },
};

function conditionCell({ status }: CertificateSigningRequest): string {
  const has = (type: string) => status?.conditions?.some((condition) => condition.type === type) ?? false;
  const decision = has('Denied') ? 'Denied' : has('Approved') ? 'Approved' : 'Pending';
  return [decision, ...(has('Failed') ? ['Failed'] : []), ...(status?.certificate ? ['Issued'] : [])].join(',');
}

function validateSpec({ request, signerName, usages: given = [], expirationSeconds }: Spec): FieldError[] {
  const errors: FieldError[] = [];
  if (!isPemRequest(request))
    errors.push(invalidValue('spec.request', request ?? '', 'PEM block type must be CERTIFICATE REQUEST'));
  if (given.length === 0) errors.push(required('spec.usages'));
  const isRepeated = duplicateDetector<string>();
  for (const [index, usage] of given.entries()) {
    if (!usages.includes(usage)) errors.push(unsupported(`spec.usages[${index}]`, usage, usages));
    if (isRepeated(usage)) errors.push(duplicate(`spec.usages[${index}]`, usage));
  }
  if (!signerName) errors.push(required('spec.signerName'));
  else if (signerName === 'kubernetes.io/legacy-unknown') {
    errors.push(invalidValue('spec.signerName', signerName, 'the legacy signerName is not allowed via this API version'));
  } else pushAll(errors, validateSignerName(signerName));
  if (expirationSeconds != null && expirationSeconds < secondsMin) {
    const detail = `may not specify a duration less than ${secondsMin} seconds (10 minutes)`;
    errors.push(invalidValue('spec.expirationSeconds', expirationSeconds, detail));
  }
  return errors;
}

function isPemRequest(request: string | undefined): boolean {
  const text = Buffer.from(request ?? '', 'base64').toString('latin1');
  const start = text.search(/-----BEGIN (NEW )?CERTIFICATE REQUEST-----/);
  return start !== -1 && /-----END (NEW )?CERTIFICATE REQUEST-----/.test(text.slice(start));
}

function validateConditions(conditions: Condition[]): FieldError[] {
  const errors: FieldError[] = [];
  const has = (wanted: string) => conditions.some(({ type }) => type === wanted);
  const isRepeated = duplicateDetector<string>();
  for (const [index, { type, status }] of conditions.entries()) {
    const path = `status.conditions[${index}]`;
    if (!type) errors.push(required(`${path}.type`));
    const fixed = decisions.includes(type) || type === 'Failed';
    errors.push(...checkOneOf(`${path}.status`, status, fixed ? ['True'] : ['False', 'True', 'Unknown']));
    if (isRepeated(type)) errors.push(duplicate(`${path}.type`, type));
  }
  if (has('Approved') && has('Denied')) {
    const detail = 'Approved and Denied conditions are mutually exclusive';
    errors.push(invalidValue('status.conditions', 'Denied', detail));
  }
  return errors;
}

const stateOf = ({ type, status }: { type: string; status: string }) => `${status} ${type}`;
