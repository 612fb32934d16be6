/** Commands that need no cluster, and Compose projects on a node. */
import { namesOf, wordOf, write, writeComposeFile, yamlOf } from '../inputs.ts';
import { change, type Group, read } from '../types.ts';

const helpOf = (words: string) => read(`kontiki ${words}`, 'Usage:', { peer: 'kubectl get --help' });

export const start: Group = {
  starts: 'nothing',
  hasPeer: true,
  async prepare(site) {
    const { random, amount, sh } = site;
    writeComposeFile(site, 5);
    write('config.yaml', yamlOf([{ nodeName: wordOf(random) }]));

    const ingressOf = (name: string) => {
      const paths = [{ path: `/${wordOf(random)}`, pathType: 'Prefix', backend: { service: { name, port: { number: 80 } } } }];
      const annotations = { 'nginx.ingress.kubernetes.io/server-snippet': wordOf(random) };
      const spec = { ingressClassName: 'nginx', rules: [{ host: `${name}.example.com`, http: { paths } }] };
      return { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name, annotations }, spec };
    };
    write('ingresses.yaml', yamlOf(namesOf(random, amount(20)).map(ingressOf)));
    // The first starts add to the code cache.
    await sh('! command -v kontiki || for _ in 1 2 3; do kontiki why --help; kontiki compose config; done');
  },
  cases: [
    read('kontiki version', '\\d+\\.\\d+', { peer: 'kubectl version --client' }),
    ...['--help', 'status --help', 'why --help', 'compose --help', 'backup --help'].map(helpOf),
    read('kontiki compose config', '^  $service:', { peer: 'docker-compose config' }),
    read('kontiki compose convert', 'name: $service$'),
    read('kontiki config check config.yaml', 'config.yaml'),
    read('kontiki migrate check-ingresses ingresses.yaml || [ $? = 1 ]', 'server-snippet'),
  ],
};

const release = { after: 'kontiki compose exec -T $service env' };
const running = { after: 'kubectl get pods -A --no-headers | grep -c Running || true' };

export const compose: Group = {
  starts: 'node',
  prepare: async (site) => writeComposeFile(site, 2),
  cases: [
    change('kontiki compose up -d', '^$services$', running),
    read('kontiki compose up -d # unchanged', '^$services$', running),
    read('kontiki compose ps', '$service'),
    read('kontiki compose logs', '$service.*started'),
    read('kontiki compose exec -T $service env', '^RELEASE=first'),
    change('kontiki compose run --rm -T --no-deps $service env', '^RELEASE=first'),
    change('kontiki compose restart', '^RELEASE=first', release),
    change('kontiki compose stop', '^0$', { after: 'kontiki compose ps | grep -ci running || true' }),
    change('kontiki compose start', '^RELEASE=first', release),
    change('RELEASE=second kontiki compose up', '^RELEASE=second', release),
    read('kontiki compose releases', '^2 '),
    change('kontiki compose rollback', '^RELEASE=first', release),
    change('kontiki compose down', '^No resources', { after: 'kubectl get deployments -A' }),
  ],
};
