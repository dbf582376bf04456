/**
 * What a page may ask for besides nodes, with `<!-- needs: NAME -->`. Each is real, and is started inside the machine of
 * the page by the script with its name in `machines/`.
 *
 * Debian has `docker.io`, `containernetworking-plugins`, `systemd-container`, `etcd-server`, `etcd-client` and
 * `prometheus-alertmanager`; conda-forge has `kubernetes-server`, `kubernetes-node`, `kubernetes-client`, `kubernetes-helm`,
 * `coredns`, `docker-compose`, and a `prometheus` that finds pods, which Debian's build cannot.
 */
import { spawnSync } from 'node:child_process';
import { join, resolve } from 'node:path';

const root = resolve(import.meta.dirname, '../../..');

interface Need {
  readonly programs: readonly string[];
  readonly needsRoot: boolean;
  /** Images besides that of Engram. Undefined if it runs no containers. */
  readonly images?: readonly string[];
}

const needs: Readonly<Record<string, Need>> = {
  etcd: { programs: ['etcd', 'etcdctl', 'openssl'], needsRoot: false },
  alertmanager: { programs: ['prometheus-alertmanager', 'amtool'], needsRoot: false },
  systemd: { programs: ['systemd-nspawn', 'nsenter'], needsRoot: true },
  docker: {
    programs: ['docker', 'dockerd'],
    needsRoot: true,
    images: ['prom/prometheus:v3.5.0', 'grafana/grafana:12.1.1'],
  },
  kubernetes: {
    programs: [
      ...['kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kube-proxy', 'kubelet', 'kubectl', 'helm'],
      ...['docker', 'containerd', 'ctr', '/usr/lib/cni/bridge', 'coredns'],
      ...['etcd', 'iptables', 'openssl', 'socat', 'prometheus'],
    ],
    needsRoot: true,
    images: [],
  },
  'network-policy': { programs: ['kube-router', 'ipset'], needsRoot: true },
};

/**
 * Why this cannot be had here; undefined if it can.
 *
 * @throws Error if nothing has this name
 */
export function whyNot(name: string): string | undefined {
  if (!Object.hasOwn(needs, name)) throw new Error(`a page can need ${Object.keys(needs).join(', ')}, but not ${name}`);
  const { programs, needsRoot, images } = needs[name]!;
  const absent = programs.filter((program) => spawnSync('sh', ['-c', 'command -v "$0"', program]).status !== 0);
  if (absent.length > 0) return `needs ${absent.join(', ')}`;
  if (needsRoot && process.getuid?.() !== 0) return 'needs root';
  if (images !== undefined && spawnSync('docker', ['info']).status !== 0) return 'needs a Docker that builds the image';
  return undefined;
}

/**
 * Prepares what needs the network, which the machine of a page does not have: the Docker of this machine builds and
 * pulls the images, and leaves them in `images.tar` in the directory.
 *
 * @returns the file with the commands that start it
 * @throws Error with what Docker said
 */
export function prepare(name: string, directory: string): string {
  const { images } = needs[name]!;
  if (images !== undefined) {
    const [engram, pause] = ['engram-runbooks/engram', 'engram-runbooks/pause'];
    docker(['build', '--network=host', '--file', 'deployments/docker/Dockerfile', '--tag', engram, '.']);
    // Every pod has a container that only waits.
    docker(['build', '--tag', pause, '-'], `FROM ${engram}\nENTRYPOINT ["sleep", "infinity"]`);
    for (const image of images)
      if (spawnSync('docker', ['image', 'inspect', image]).status !== 0) docker(['pull', image]);
    docker(['save', '--output', join(directory, 'images.tar'), engram, pause, ...images]);
  }
  return join(import.meta.dirname, 'machines', `${name}.sh`);
}

function docker(args: readonly string[], input?: string): void {
  const { status, stdout, stderr } = spawnSync('docker', args, {
    cwd: root,
    input,
    encoding: 'utf8',
    timeout: 1_800_000,
  });
  if (status !== 0) throw new Error(`docker ${args.join(' ')} failed:\n${stdout}${stderr}`);
}
