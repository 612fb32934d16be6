/** What is left of a service when all other sections have read theirs. */
import { itemsOf, pairsOf, stringOf } from '../value.ts';
import { deviceCure } from './resources.ts';
import { notCarried, type Scope, tellOf } from './scope.ts';

const read = new Set(
  `image build pull_policy command entrypoint working_dir environment env_file healthcheck user group_add cap_add cap_drop privileged
  read_only security_opt sysctls pid ipc ports volumes tmpfs shm_size configs secrets networks network_mode links container_name deploy scale
  restart depends_on cpus mem_limit mem_reservation platform dns dns_search dns_opt extra_hosts hostname stop_grace_period tty stdin_open
  profiles extends`.split(/\s+/),
);

/** They change nothing that a program could notice here. */
const without = new Set('expose init attach logging develop memswap_limit mem_swappiness oom_score_adj annotations'.split(' '));

const reasons: Record<string, string> = {
  devices: deviceCure,
  gpus: deviceCure,
  volumes_from: `${notCarried}: mount the same named volumes`,
};

export function tellUnread(scope: Scope): void {
  for (const [key, value] of scope.fields) {
    if (read.has(key) || without.has(key) || key.startsWith('x-')) continue;
    if (key === 'labels') {
      const isForTraefik = [...pairsOf(value).keys()].some((label) => label.startsWith('traefik.'));
      if (isForTraefik) tellOf(scope, value, key, 'Traefik labels are ignored: create an Ingress instead');
    } else tellOf(scope, value, key, Object.hasOwn(reasons, key) ? reasons[key] : notCarried);
  }
  const mode = scope.fields.get('network_mode');
  for (const item of itemsOf(mode)) {
    if (!['host', 'none', 'bridge', 'default'].includes(stringOf(item))) tellOf(scope, item, 'network_mode');
  }
}
