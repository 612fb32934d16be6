/** The verbs of kubectl that need only the API, beside Kubernetes. */
import type { Random } from '../../../src/lib/random.ts';
import { appsOf, between, createPendingPods, namesOf, textOf, wordOf, write, yamlOf } from '../inputs.ts';
import { change, type Group, read } from '../types.ts';

function schemaOf(random: Random, depth: number): object {
  const description = textOf(random, 20);
  if (depth === 0) return { type: ['string', 'integer', 'boolean'][random.int(3)], description };
  const properties = Object.fromEntries(
    namesOf(random, between(random, 3, 7)).map((name) => [name, schemaOf(random, depth - 1)]),
  );
  return { type: 'object', description, properties };
}

function definitionOf(random: Random, group: string): object {
  const schema = { openAPIV3Schema: { type: 'object', properties: { spec: schemaOf(random, 3) } } };
  const versions = [{ name: 'v1', served: true, storage: true, schema }];
  const spec = { group, scope: 'Namespaced', names: { kind: 'Thing', plural: 'things' }, versions };
  return { apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition', metadata: { name: `things.${group}` }, spec };
}

const level = 'kubectl get configmap $app -o jsonpath={.data.level}';
const coldCache = '--cache-dir $(mktemp -d)';

export const objects: Group = {
  starts: 'node',
  hasPeer: true,
  async prepare(site) {
    const { random, amount, set, sh } = site;
    const apps = yamlOf(appsOf(site, 2));
    write('apps.yaml', apps);
    write('changed.yaml', apps.replaceAll('level: first', 'level: second'));
    write('other.yaml', apps.replaceAll('namespace: default', 'namespace: other'));

    const groups = namesOf(random, amount(2)).map((name) => `${name}.example.com`);
    write('crds.yaml', yamlOf(groups.map((group) => definitionOf(random, group))));
    set({ group: groups.at(-1)!, word: wordOf(random) });
    await createPendingPods(site, 60);
    await sh('kubectl create namespace other; kubectl api-resources; kubectl explain pod');
  },
  cases: [
    change('kubectl apply -f apps.yaml', '^configmap/$app created'),
    read('kubectl apply -f apps.yaml # unchanged', '^configmap/$app unchanged'),
    read('kubectl diff -f changed.yaml || [ $? = 1 ]', '^\\+  level: second'),
    change('kubectl apply --server-side -f other.yaml', '^configmap/$app serverside-applied'),
    read('kubectl apply --server-side -f other.yaml # unchanged', '^configmap/$app serverside-applied'),
    change('kubectl replace -f changed.yaml', '^second', { after: level }),

    read('kubectl get pods -A -o wide', '$pod +0/1 +Pending'),
    read('kubectl get pods -o yaml', 'name: $pod$'),
    read('kubectl get pods -o json', '"name": "$pod"'),
    read('kubectl get pods -l state=pending --field-selector metadata.name=$pod', '^$pod '),
    read('kubectl get all', '^deployment.apps/$app '),
    read('kubectl get secrets -A', '^other +$app '),
    read('kubectl describe deployment $app', '^Name: +$app$'),
    read('kubectl describe node', '^Name: +solo$'),
    read('kubectl events -A', 'Node/solo'),
    read('kubectl version', '^Server Version'),
    read('kubectl cluster-info', 'is running at'),
    read('kubectl api-versions', '^apps/v1$'),
    read('kubectl auth can-i --list --as nobody', '^selfsubjectaccessreviews'),
    read('kubectl auth whoami', '^Username'),
    read('kubectl create token default', '^ey'),
    read('kubectl wait deployments --all --for condition=Available', '/$app condition met'),

    change('kubectl label configmaps --all $word=yes', '/$app labeled'),
    change('kubectl annotate services --all $word=yes', '/$app annotated'),
    change(`kubectl patch configmap $app -p '{"data":{"level":"third"}}'`, '^third', { after: level }),
    change('kubectl edit configmap $app', '^fourth', {
      before: async ({ set }) => set({ KUBE_EDITOR: 'sed -i s/third/fourth/' }),
      after: level,
    }),
    change('kubectl set env deployments --all WORD=$word', '/$app env updated'),
    change('kubectl expose deployment $app --name $word --port 80', '/$word exposed'),
    change('kubectl autoscale deployment $app --max 3', '/$app autoscaled'),
    change('kubectl create secret generic $word --from-file apps.yaml', '/$word created'),
    change('kubectl taint node solo $word:PreferNoSchedule', 'solo tainted'),

    change('kubectl create -f crds.yaml && kubectl wait -f crds.yaml --for condition=Established', '$group condition met'),
    read(`kubectl api-resources ${coldCache}`, '$group/v1'),
    read(`kubectl explain things.spec --api-version $group/v1 ${coldCache}`, '^FIELDS'),
    read('kubectl get --raw /openapi/v2 | wc -c', '^\\d{6,}$'),
    change('kubectl delete -f crds.yaml', '$group" deleted'),

    change('kubectl delete -f apps.yaml', '^configmap "$app" deleted'),
    change('kubectl delete namespace other', '"other" deleted'),
    change('kubectl delete --raw /api/v1/namespaces/default/pods >/dev/null', '^No resources', { after: 'kubectl get pods' }),
  ],
};
