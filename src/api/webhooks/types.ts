/** The wire format of webhook reviews, and of their configuration with defaults filled in. */

import type { ValidatingWebhookConfiguration } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { Status } from '../../machinery/values/status.ts';
import type { StoreRecord } from '../../store/types.ts';
import type { GroupVersionKind } from '../openapi/schemas.ts';

export type Webhook = NonNullable<ValidatingWebhookConfiguration['webhooks']>[number] & {
  reinvocationPolicy?: string;
};

export interface Hook {
  /** The configuration's name. Webhooks are called in the order of these names. */
  configuration: string;
  /** Unique among the webhooks of a phase. */
  id: string;
  webhook: Webhook;
  /** The configuration in the store. */
  record: StoreRecord;
}

export type Phase = 'mutating' | 'validating';

export interface GroupVersionResource {
  group: string;
  version: string;
  resource: string;
}

export interface ReviewRequest {
  uid: string;
  kind: GroupVersionKind;
  resource: GroupVersionResource;
  subResource?: string;
  requestKind: GroupVersionKind;
  requestResource: GroupVersionResource;
  requestSubResource?: string;
  name?: string;
  namespace?: string;
  operation: string;
  userInfo: { username: string; uid?: string; groups?: string[]; extra?: Record<string, string[]> };
  object: KubeObject | null;
  oldObject: KubeObject | null;
  dryRun: boolean;
  options: object | null;
}

export interface ReviewResponse {
  uid?: string;
  allowed?: boolean;
  status?: Partial<Status>;
  /** Base64. */
  patch?: string;
  patchType?: string;
  warnings?: string[];
  auditAnnotations?: Record<string, string>;
}
