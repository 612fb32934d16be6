/** The user's permissions, so that forbidden actions are hidden. */
import { useEffect, useState } from 'preact/hooks';
import { call } from './call.ts';
import { isLive } from './connection.ts';
import { type Kind, kindNamed } from './kinds.ts';

interface Rule {
  verbs: string[];
  apiGroups?: string[];
  resources?: string[];
  resourceNames?: string[];
  nonResourceURLs?: string[];
}

export type May = (
  verb: string,
  kind: Pick<Kind, 'group' | 'resource'>,
  options?: { name?: string; subresource?: string },
) => boolean;

interface Rights {
  /** False until the server has responded. */
  isKnown: boolean;
  may: May;
  /** Whether the user may change objects of any kind. */
  mayChange: boolean;
  /** Whether the user may POST to, or GET, a non-resource path. */
  mayPost(path: string): boolean;
  mayGet(path: string): boolean;
}

const none: Rights = { isKnown: false, may: () => false, mayChange: false, mayPost: () => false, mayGet: () => false };
const known = new Map<string, { atMs: number; rights: Promise<Rights> }>();
const keptMs = 60_000;
/** No namespace has this name, so only cluster-wide permissions are returned. */
const noNamespace = '-';

/** The permissions in a namespace; without one, those for cluster-scoped objects. */
export function usePermissions(namespace?: string): May {
  return useAllPermissions(namespace).may;
}

export function useAllPermissions(namespace = noNamespace): Rights {
  const [rights, setRights] = useState(none);
  useEffect(() => {
    let over = false;
    rightsIn(namespace).then(
      (found) => over || setRights(found),
      // Without a response, no action is offered.
      () => over || setRights(none),
    );
    return () => {
      over = true;
    };
  }, [namespace, isLive.value]);
  return rights;
}

/** A restore creates a deleted object, and updates any other. That of a namespace writes the objects in it. */
export function useMayRestore(
  of: { kindName: string; namespace: string | undefined; name: string },
  isDeleted: boolean,
): boolean {
  const { kindName, namespace, name } = of;
  const isNamespace = kindName === 'namespaces' && !isDeleted;
  const { may, mayChange } = useAllPermissions(isNamespace ? name : namespace);
  const kind = kindNamed(kindName);

  if (isNamespace || !kind) return mayChange;
  return isDeleted ? may('create', kind) : may('update', kind, { name });
}

export function forgetPermissions(): void {
  known.clear();
}

function rightsIn(namespace: string): Promise<Rights> {
  const before = known.get(namespace);
  if (before && Date.now() - before.atMs < keptMs) return before.rights;
  const rights = readRights(namespace);
  known.set(namespace, { atMs: Date.now(), rights });
  rights.catch(() => known.delete(namespace));
  return rights;
}

async function readRights(namespace: string): Promise<Rights> {
  const body = { apiVersion: 'authorization.k8s.io/v1', kind: 'SelfSubjectRulesReview', spec: { namespace } };
  const path = '/apis/authorization.k8s.io/v1/selfsubjectrulesreviews';
  const { status } = await call<{ status: { resourceRules: Rule[]; nonResourceRules: Rule[] } }>(path, { method: 'POST', body });
  const has = (list: readonly string[] | undefined, wanted: string) =>
    list?.some((one) => one === '*' || one === wanted) ?? false;
  const may: May = (verb, { group, resource }, { name, subresource } = {}) => {
    const full = subresource ? `${resource}/${subresource}` : resource;
    return status.resourceRules.some(
      (rule) =>
        has(rule.verbs, verb) &&
        has(rule.apiGroups, group) &&
        (has(rule.resources, full) || (subresource !== undefined && has(rule.resources, `*/${subresource}`))) &&
        (!rule.resourceNames?.length || (name !== undefined && rule.resourceNames.includes(name))),
    );
  };
  const covers = (url: string, path: string) => (url.endsWith('*') ? path.startsWith(url.slice(0, -1)) : url === path);
  const mayAt = (verb: string) => (path: string) =>
    status.nonResourceRules.some((rule) => has(rule.verbs, verb) && rule.nonResourceURLs?.some((url) => covers(url, path)));
  const mayChange = status.resourceRules.some(({ verbs }) => has(verbs, 'patch') || has(verbs, 'update'));
  return { isKnown: true, may, mayChange, mayPost: mayAt('post'), mayGet: mayAt('get') };
}
