/** The rules for Events that have an `eventTime`, and the stricter ones of events.k8s.io/v1. Field names are those of Kubernetes' messages. */

import type { Event } from '../../../machinery/kinds/types.ts';
import { isDns1123Subdomain, isQualifiedName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { bytesOf, checkImmutable, checkName, invalidValue, invalidWhen, required } from '../../objects/field-errors.ts';
import { shortFinalizerErrors } from '../../objects/metadata-validation.ts';

const wordBytesMax = 128;
const noteBytesMax = 1024;

export function validateTimedEvent(event: Event): FieldError[] {
  const { metadata, involvedObject, reportingComponent, message = '' } = event;
  const errors = checkName('reportingComponent', reportingComponent, isQualifiedName);
  if (!involvedObject.namespace && metadata.namespace !== 'default' && metadata.namespace !== 'kube-system') {
    errors.push(invalidValue('involvedObject.namespace', '', 'does not match event.namespace'));
  }
  for (const field of ['reportingInstance', 'action', 'reason'] as const) {
    if (!event[field]) errors.push(required(field));
    else if (bytesOf(event[field]) > wordBytesMax) errors.push(tooLong(field, wordBytesMax));
  }
  return bytesOf(message) > noteBytesMax ? [...errors, tooLong('message', noteBytesMax)] : errors;
}

const tooLong = (field: string, most: number) => invalidValue(field, '', `can have at most ${most} characters`);

const immutable = [
  ...['involvedObject', 'reason', 'message', 'source', 'firstTimestamp', 'lastTimestamp', 'count', 'type', 'eventTime'],
  ...['action', 'related', 'reportingComponent', 'reportingInstance'],
] as (keyof Event)[];

export function validateEventsV1(event: Event, previous: Event | undefined): FieldError[] {
  const { series, source } = event;
  const stored = new Set(previous?.metadata.finalizers);
  const errors = shortFinalizerErrors(event.metadata.finalizers ?? [], 'metadata.finalizers').filter(
    ({ value }) => !stored.has(value as string),
  );
  if (series && (!previous || checkImmutable('series', series, previous.series).length > 0)) {
    if ((series.count ?? 0) < 2) errors.push(invalidValue('series.count', '', 'should be at least 2'));
    if (!series.lastObservedTime) errors.push(required('series.lastObservedTime'));
  }
  if (previous) return [...errors, ...immutable.flatMap((field) => checkImmutable(field, event[field], previous[field]))];
  errors.push(...invalidWhen('metadata.name', event.metadata.name, isDns1123Subdomain));
  if (!event.eventTime) errors.push(required('eventTime'));
  if (event.type !== 'Normal' && event.type !== 'Warning') {
    errors.push(invalidValue('type', '', `has invalid value: ${event.type ?? ''}`));
  }
  for (const field of ['firstTimestamp', 'lastTimestamp', 'count'] as const) {
    if (event[field]) errors.push(invalidValue(field, '', 'needs to be unset'));
  }
  return source?.component || source?.host ? [...errors, invalidValue('source', '', 'needs to be unset')] : errors;
}
