/**
 * The what-if sandbox: the API with authorization, admission and defaulting, over a copy of the state. Webhooks are called as for
 * a dry run.
 */

import type { Logger } from '../lib/logging/logger.ts';
import type { CrashGuard } from '../lib/process/crash-guard.ts';
import type { KindDefinition } from '../machinery/resources/kind.ts';
import { OverlayState } from '../store/overlay-state.ts';
import { rbacAuthorizer } from './access/rbac/authorizer.ts';
import { PodReferences } from './access/rbac/pod-references.ts';
import { RoleIndex } from './access/rbac/role-index.ts';
import { AdmissionChain, standardPlugins } from './admission/index.ts';
import type { AdmissionPlugin } from './admission/types.ts';
import { BoundPolicies } from './admission-policy/bound-policies.ts';
import { mutatingAdmissionPolicy } from './admission-policy/mutating-plugin.ts';
import { validatingAdmissionPolicy } from './admission-policy/validating-plugin.ts';
import type { AuditRecorder } from './audit/recorder.ts';
import { LocalClient } from './clients/local-client.ts';
import type { ConversionClient } from './custom-resources/conversion.ts';
import { DefinedKinds } from './custom-resources/definitions.ts';
import { helmChartAccess } from './helm-chart-access.ts';
import { KindTable } from './objects/kind-table.ts';
import { privilegedInputs } from './privileged-inputs.ts';
import { Registry } from './registry.ts';
import { systemUser } from './requests/user.ts';
import type { Api } from './types.ts';
import { ServiceClaims } from './writes/services/address-claims.ts';

export interface PresentParts {
  registry: Registry;
  kinds: KindDefinition[];
  hooks: { mutating: readonly AdmissionPlugin[]; validating: readonly AdmissionPlugin[] };
  conversion: ConversionClient;
  serviceCidr: string;
  nodePortRange: { from: number; to: number };
  crashGuard?: CrashGuard;
  recorder: AuditRecorder | undefined;
  logger: Logger;
}

/** Runs before the webhooks and marks their requests as dry runs. */
const markDryRun: AdmissionPlugin = {
  name: 'MarkDryRun',
  handles: () => true,
  mutate: (request) => {
    request.dryRun = true;
  },
};

export function whatIfSandboxes(present: PresentParts): Api['openSandbox'] {
  const { registry, kinds, hooks, conversion, serviceCidr, nodePortRange, crashGuard, logger } = present;
  return async (signal, user = systemUser) => {
    const { context } = registry;
    await context.store.barrier(signal);
    const store = new OverlayState(context.store.local);
    const table = new KindTable(kinds);
    const defined = new DefinedKinds({ store, table, logger, conversion, crashGuard });
    const roles = new RoleIndex(store);
    const references = new PodReferences(store);
    const policies = new BoundPolicies(store, crashGuard);
    const authorizer = rbacAuthorizer(roles, references);
    const plugins = standardPlugins([
      markDryRun,
      helmChartAccess,
      privilegedInputs,
      mutatingAdmissionPolicy(policies),
      ...hooks.mutating,
      validatingAdmissionPolicy(policies),
      ...hooks.validating,
    ]);
    const { clock, random } = context;
    const sandbox = new Registry({
      ...context,
      store,
      table,
      claims: new ServiceClaims({ store, clock, random, serviceCidr, nodePortRange }),
      access: { ...context.access, authorizer, roles },
      admission: new AdmissionChain(plugins),
      record: undefined,
      podsByNode: references.pods,
    });
    return {
      caller: new LocalClient(sandbox, present.recorder?.observing(authorizer) ?? authorizer, user),
      system: new LocalClient(sandbox, authorizer, systemUser),
      kinds: () => table.kinds,
      close() {
        for (const part of [defined, roles, references, policies]) part.close();
      },
    };
  };
}
