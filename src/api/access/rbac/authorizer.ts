/**
 * The authorizer: system:masters may do everything, agents what the node rules allow, other users what their bindings grant. The
 * default is deny.
 */

import { trimTrailingSlashes } from '../../../lib/text/slashes.ts';
import { authenticatedGroup } from '../../../machinery/access/credentials.ts';
import { rbacGroup } from '../../../machinery/resources/resources.ts';
import { joinMessages } from '../../objects/aggregate-message.ts';
import {
  type Authorizer,
  type Decision,
  isOpenToAgents,
  isOpenToAll,
  mastersGroup,
  type PathAttributes,
} from '../../requests/authorization.ts';
import type { User } from '../../requests/user.ts';
import { type NodeReferences, nodeDecision } from '../node-rules.ts';
import type { Grant, RoleIndex } from './role-index.ts';
import { ruleAllowsPath, ruleAllowsResource } from './rules.ts';

/** Public even before the default roles exist: health checks must not depend on the store. */
const alwaysReadable = new Set(['/version', '/healthz', '/livez', '/readyz']);

export function rbacAuthorizer(index: RoleIndex, references: NodeReferences): Authorizer {
  return {
    decide(requested) {
      const { user } = requested;
      if (user.groups.includes(mastersGroup)) return { allowed: true, reason: '' };
      const agent = nodeDecision(requested, references);
      if (agent?.allowed) return agent;
      for (const grant of index.grants(user, requested.namespace)) {
        if (grant.rules.some((rule) => ruleAllowsResource(rule, requested))) return allowedBy(grant);
      }
      return refusedFor(agent?.reason, withPrefix(missingRoles(index, user, requested.namespace)));
    },
    decidePath(requested) {
      const { user } = requested;
      if (user.groups.includes(mastersGroup) || isHealth(requested)) return { allowed: true, reason: '' };
      if ((isOpenToAll(requested) && user.groups.includes(authenticatedGroup)) || isOpenToAgents(requested)) {
        return { allowed: true, reason: '' };
      }
      for (const grant of index.grants(user, undefined)) {
        if (grant.rules.some((rule) => ruleAllowsPath(rule, requested))) return allowedBy(grant);
      }
      return refusedFor(withPrefix(missingRoles(index, user, undefined)));
    },
    rulesFor: (user: User, namespace: string | undefined) => index.rules(user, namespace),
  };
}

function refusedFor(...reasons: (string | undefined)[]): Decision {
  return { allowed: false, reason: reasons.filter(Boolean).join('\n') };
}

/** Bindings whose role does not exist: the usual cause of an unexpected denial. */
export function missingRoles(index: RoleIndex, user: User, namespace: string | undefined): string {
  const problems = index.missing(user, namespace).map(({ kind, name }) => notFoundText(kind, name));
  return problems.length === 0 ? '' : joinMessages(problems);
}

const withPrefix = (problem: string) => (problem === '' ? '' : `RBAC: ${problem}`);

const notFoundText = (kind: string, name: string) => `${kind.toLowerCase()}.${rbacGroup} ${JSON.stringify(name)} not found`;

function isHealth({ verb, path }: PathAttributes): boolean {
  return (verb === 'get' || verb === 'head') && alwaysReadable.has(path.length > 1 ? trimTrailingSlashes(path) : path);
}

function allowedBy({ binding, subject }: Grant): Decision {
  const { metadata, roleRef } = binding;
  const name = metadata.namespace ? `${metadata.name}/${metadata.namespace}` : metadata.name;
  const who = subject.kind === 'ServiceAccount' ? `${subject.name}/${subject.namespace ?? ''}` : subject.name;
  const kind = metadata.namespace ? 'RoleBinding' : 'ClusterRoleBinding';
  const reason = `RBAC: allowed by ${kind} "${name}" of ${roleRef.kind} "${roleRef.name}" to ${subject.kind} "${who}"`;
  return { allowed: true, reason };
}
