import { AdmissionNotes } from '../requests/notes.ts';
import type { AdmissionRequest } from './types.ts';

type Facts = Pick<AdmissionRequest, 'operation' | 'target'> &
  Partial<Pick<AdmissionRequest, 'object' | 'oldObject'>> & { options: AdmissionRequest['options'] & { warnings?: string[] } };

export function admissionRequest({ operation, target, object, oldObject, options }: Facts): AdmissionRequest {
  return {
    operation,
    target,
    object,
    oldObject,
    options,
    dryRun: options.dryRun === true,
    warnings: options.warnings ?? [],
    notes: target.notes?.about(`${target.namespace ?? ''}/${target.name}`) ?? new AdmissionNotes(),
    with: { conditions: [], operations: [], charges: [] },
  };
}
