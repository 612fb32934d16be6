/** Reads the options of requests from the query, and from the body of a deletion. Error messages are Kubernetes'. */

import type { DeleteOptions } from '../../machinery/client/client.ts';
import { managerOfAgent } from '../../machinery/patches/apply/managers.ts';
import { checkObject } from '../../machinery/schemas/schemas.ts';
import { badRequest, type FieldError, invalid } from '../../machinery/values/status.ts';
import { isFromDashboard } from '../access/page-request.ts';
import { invalidValue, notPermitted, unsupported } from '../objects/field-errors.ts';
import type { ListRequest } from '../reads/read.ts';
import type { Exchange } from '../requests/exchange.ts';
import { textOfHeader } from '../requests/header-text.ts';
import type { FieldValidation, WriteOptions } from '../requests/types.ts';
import { readBody } from './body.ts';
import { decodeObject } from './decoding.ts';
import { isTrue, type NegotiatedRequest, readerOf } from './negotiation.ts';

/** A negative limit means no limit. StatusError 400 when it is not a number. */
export function listRequest({ query }: NegotiatedRequest): ListRequest {
  return {
    labelSelector: query.get('labelSelector') ?? '',
    fieldSelector: query.get('fieldSelector') ?? '',
    limit: Math.max(0, integer(query.get('limit')) ?? 0),
    continue: query.get('continue') ?? '',
    resourceVersion: query.get('resourceVersion') ?? '',
    resourceVersionMatch: query.get('resourceVersionMatch') ?? '',
  };
}

/** Checks the options for initial events, which only watches may have. StatusError 422. */
export function checkInitialEvents({ query }: NegotiatedRequest, watches: boolean): void {
  const initial = query.has('sendInitialEvents');
  const match = query.get('resourceVersionMatch') ?? '';
  const errors: FieldError[] = [];
  const forbid = (field: string, detail: string) => errors.push(notPermitted(field, detail));
  if (!watches) {
    if (initial) forbid('sendInitialEvents', 'sendInitialEvents is forbidden for list');
  } else {
    const field = 'resourceVersionMatch';
    if (initial && match !== notOlder) forbid(field, `sendInitialEvents requires setting resourceVersionMatch to ${notOlder}`);
    if (match !== '' && !initial)
      forbid(field, 'resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided');
    if (match !== '' && match !== notOlder) errors.push(unsupported(field, match, [notOlder]));
    if (match !== '' && query.get('continue')) forbid(field, 'resourceVersionMatch is forbidden when continue is provided');
  }
  if (errors.length > 0) throw invalid('meta.k8s.io', 'ListOptions', '', errors);
}

const notOlder = 'NotOlderThan';
const integerMax = 2 ** 63;

/** Undefined without text. StatusError 400 when it is not a 64-bit integer. */
export function integer(text: string | null): number | undefined {
  if (text === null || text === '') return undefined;
  const parsing = `strconv.ParseInt: parsing ${JSON.stringify(text)}`;
  if (!/^[+-]?\d+$/.test(text)) throw badRequest(`${parsing}: invalid syntax`);
  const value = Number(text);
  if (Math.abs(value) > integerMax) throw badRequest(`${parsing}: value out of range`);
  return value;
}

/** StatusError 422 for invalid options; `kind` names them, for example `CreateOptions`. */
export function writeOptions(exchange: Exchange, kind: string): WriteOptions {
  const { query } = exchange;
  const fieldValidation = query.get('fieldValidation') || 'Warn';
  const errors = dryRunErrors(query.getAll('dryRun'));
  if (!['Strict', 'Warn', 'Ignore'].includes(fieldValidation)) {
    errors.push(unsupported('fieldValidation', fieldValidation, ['', 'Ignore', 'Strict', 'Warn']));
  }
  if (errors.length > 0) throw invalid('meta.k8s.io', kind, '', errors);
  return {
    dryRun: isDryRun(query.getAll('dryRun')),
    fieldValidation: fieldValidation as FieldValidation,
    warnings: [],
    fieldManager: query.get('fieldManager') || undefined,
    defaultManager: programOf(exchange),
    external: readerOf(exchange) !== 'own',
    isRestore: exchange.isRestore,
    ...(query.get('force') ? { force: isTrue(query.get('force')) } : {}),
    createOnly: query.get('createOnly') === 'true',
  };
}

const isDryRun = (values: readonly unknown[]) => values.some((value) => value !== '');

function dryRunErrors(values: readonly unknown[]): FieldError[] {
  const wanted = values.filter((value) => value !== '');
  return wanted.every((value) => value === 'All') ? [] : [unsupported('dryRun', wanted, ['All'])];
}

interface DeletionBody {
  gracePeriodSeconds?: number;
  orphanDependents?: boolean;
  propagationPolicy?: string;
  dryRun?: string[];
  preconditions?: { uid?: string; resourceVersion?: string };
}

const policies = ['Foreground', 'Background', 'Orphan'];

/** The options from the body, otherwise from the query. A negative grace period counts as one second. StatusError 400 or 422. */
export async function deleteOptions(exchange: Exchange): Promise<DeleteOptions & { dryRun: boolean }> {
  const bytes = await readBody(exchange);
  const body = bytes.length === 0 ? fromQuery(exchange) : await fromBody(bytes, exchange);
  const { orphanDependents: orphan, propagationPolicy: policy, gracePeriodSeconds: grace, preconditions } = body;
  const errors: FieldError[] = [];
  if (orphan !== undefined && policy !== undefined) {
    errors.push(invalidValue('propagationPolicy', policy, 'orphanDependents and deletionPropagation cannot be both set'));
  }
  if (policy !== undefined && !policies.includes(policy)) {
    errors.push(unsupported('propagationPolicy', policy, [...policies, 'nil']));
  }
  const dryRun = [...(body.dryRun ?? []), ...exchange.query.getAll('dryRun')];
  errors.push(...dryRunErrors(dryRun));
  if (errors.length > 0) throw invalid('meta.k8s.io', 'DeleteOptions', '', errors);
  const implied = orphan === undefined ? undefined : orphan ? 'Orphan' : 'Background';
  return {
    gracePeriodSeconds: grace !== undefined && grace < 0 ? 1 : grace,
    propagationPolicy: (policy ?? implied) as DeleteOptions['propagationPolicy'],
    ...(preconditions ? { preconditions } : {}),
    dryRun: isDryRun(dryRun),
  };
}

function fromQuery({ query }: Exchange): DeletionBody {
  const grace = integer(query.get('gracePeriodSeconds'));
  const policy = query.get('propagationPolicy');
  return {
    ...(grace === undefined ? {} : { gracePeriodSeconds: grace }),
    ...(query.has('orphanDependents') ? { orphanDependents: isTrue(query.get('orphanDependents')) } : {}),
    ...(policy ? { propagationPolicy: policy } : {}),
  };
}

async function fromBody(bytes: Buffer, exchange: Exchange): Promise<DeletionBody> {
  const body = (await decodeObject(bytes, exchange, 'DeleteOptions')) as Record<string, unknown>;
  const { apiVersion = 'v1', kind = 'DeleteOptions' } = body;
  const version = JSON.stringify(String(apiVersion).replace(/^.*\//, ''));
  const unfit = (why: string) => badRequest(`${kind} in version ${version} cannot be handled as a DeleteOptions: ${why}`);
  if (kind !== 'DeleteOptions') throw badRequest('decoded object cannot be converted to DeleteOptions');
  const { errors } = checkObject(body, 'meta.v1.DeleteOptions');
  if (errors[0]) throw unfit(errors[0]);
  return Object.fromEntries(Object.entries(body).filter(([, value]) => value !== null)) as DeletionBody;
}

/** The client's name. All browsers would identify as Mozilla. */
export function programOf({ request }: Pick<Exchange, 'request'>): string {
  return isFromDashboard(request) ? 'kontiki-ui' : managerOfAgent(textOfHeader(request.headers['user-agent'] ?? ''));
}
