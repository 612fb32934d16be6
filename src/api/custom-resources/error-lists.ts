/** Bounds the errors of schemas and objects, which may have a mistake in each of a million values. */
import type { FieldError } from '../../machinery/values/status.ts';

/** Further errors are not reported. */
export const errorsMax = 100;
/** The same for the characters in their paths and details. A long name stands in the path of each error below it. */
const lengthMax = 1 << 20;

/** Appends as many errors as fit. */
export function addErrors(errors: FieldError[], ...lists: (readonly FieldError[])[]): void {
  for (const list of lists) if (list.length > 0) errors.push(...list.slice(0, Math.max(0, errorsMax - errors.length)));
}

/** The errors that are reported: at least the first. */
export function firstErrors(errors: readonly FieldError[]): FieldError[] {
  let length = 0;
  return errors.slice(0, errorsMax).filter(({ field, detail }) => {
    const fits = length < lengthMax;
    length += field.length + (detail?.length ?? 0);
    return fits;
  });
}
