/**
 * Reviews: requests about a user's identity and permissions. They can only be created, get their response at once and are never stored.
 * src/api/access/reviews.ts computes the responses.
 */
import type { KindDefinition, KindVersion } from '../../../machinery/resources/kind.ts';
import { nameColumn } from '../../objects/columns.ts';

interface ReviewKind {
  group: 'authentication.k8s.io' | 'authorization.k8s.io';
  kind: string;
  namespaced?: true;
  /** Older versions of the same form. */
  older?: { name: string; removedRelease: string }[];
}

const reviews: ReviewKind[] = [
  // kubectl 1.27 uses v1beta1.
  { group: 'authentication.k8s.io', kind: 'SelfSubjectReview', older: [{ name: 'v1beta1', removedRelease: '1.33' }] },
  { group: 'authentication.k8s.io', kind: 'TokenReview' },
  { group: 'authorization.k8s.io', kind: 'LocalSubjectAccessReview', namespaced: true },
  { group: 'authorization.k8s.io', kind: 'SelfSubjectAccessReview' },
  { group: 'authorization.k8s.io', kind: 'SelfSubjectRulesReview' },
  { group: 'authorization.k8s.io', kind: 'SubjectAccessReview' },
];

export const reviewKinds: KindDefinition[] = reviews.map(({ group, kind, namespaced = false, older = [] }) => {
  const schemaOf = (version: string) => `${group.split('.')[0]}.${version}.${kind}`;
  const rest: KindVersion[] = older.map(({ name, removedRelease }) => ({ name, schema: schemaOf(name), removedRelease }));
  return {
    group,
    kind,
    plural: `${kind.toLowerCase()}s`,
    namespaced,
    versions: [{ name: 'v1', schema: schemaOf('v1') }, ...rest],
    verbs: ['create'],
    generationFields: [],
    columns: [nameColumn],
  };
});
