/** Object lookups for route computation. */

import type { Secret, Service } from '../machinery/kinds/types.ts';
import { isDns1123Label, isDns1123Subdomain } from '../machinery/values/names.ts';

export type FindSecret = (namespace: string, name: string) => Secret | undefined;
export type FindService = (namespace: string, name: string) => Service | undefined;

/** The key under which a node reads a referenced object. None if no object can have that name: it then counts as missing. */
export const referenceKey = (namespace: string, name: string | undefined): string[] =>
  name && isDns1123Label(namespace).length + isDns1123Subdomain(name).length === 0 ? [`${namespace}/${name}`] : [];
