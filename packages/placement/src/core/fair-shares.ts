/**
 * Returns the load that each node should hold. Shares are proportional to capacity, with two limits: a node holds at
 * most one replica of each partition, and a failure domain holds at most its part of the replicas. Load above a limit
 * is distributed among the other nodes.
 *
 * @param capacities capacity of each node; 0 for a node that takes no replicas
 * @param domains number of the failure domain of each node
 * @param total weight of all partitions, each counted once
 * @param copies number of replicas of each partition
 */
export function fairShares(
  capacities: readonly number[],
  domains: readonly number[],
  total: number,
  copies: number,
): number[] {
  const takers = [...capacities.keys()].filter((node) => capacities[node]! > 0);
  const groups = groupsOf(takers, domains);
  const most = Math.ceil(copies / Math.max(1, groups.length)) * total;
  const sum = (nodes: readonly number[]): number => nodes.reduce((all, node) => all + (capacities[node] as number), 0);
  const ofGroups = poured(
    copies * total,
    groups.map(sum),
    groups.map((nodes) => Math.min(most, nodes.length * total)),
  );
  const shares = capacities.map(() => 0);
  for (const [at, nodes] of groups.entries()) {
    const ofNodes = poured(
      ofGroups[at] as number,
      nodes.map((node) => capacities[node] as number),
      nodes.map(() => total),
    );
    for (const [place, node] of nodes.entries()) shares[node] = ofNodes[place] as number;
  }
  return shares;
}

/**
 * Like `fairShares`, with a second level: within its zone, a rack holds as few replicas of a partition as the zones allow.
 *
 * @param racks number of the rack of each node; a rack lies within one zone
 */
export function fairSharesOverRacks(
  capacities: readonly number[],
  zones: readonly number[],
  racks: readonly number[],
  total: number,
  copies: number,
): number[] {
  const takers = [...capacities.keys()].filter((node) => capacities[node]! > 0);
  const nodesByZone = groupsOf(takers, zones);
  const racksByZone = nodesByZone.map((nodes) => groupsOf(nodes, racks));
  const room = (perZone: number, perRack: number): number =>
    sumOf(racksByZone.map((zone) => Math.min(perZone, sumOf(zone.map((rack) => Math.min(perRack, rack.length))))));
  let perZone = 1;
  while (perZone < copies && room(perZone, Infinity) < copies) perZone++;
  let perRack = 1;
  while (perRack < copies && room(perZone, perRack) < copies) perRack++;

  // The most that each node may hold. It falls as racks, zones and at last the whole cluster divide what they may hold.
  const limits = capacities.map((capacity): number => (capacity > 0 ? 1 : 0));
  const divide = (amount: number, nodes: readonly number[]): void => {
    const levels = poured(
      amount,
      nodes.map((node) => capacities[node]!),
      nodes.map((node) => limits[node]!),
    );
    for (const [at, node] of nodes.entries()) limits[node] = levels[at]!;
  };
  for (const rack of racksByZone.flat()) divide(perRack, rack);
  for (const zone of nodesByZone) divide(perZone, zone);
  divide(copies, takers);
  return limits.map((limit) => limit * total);
}

function groupsOf(nodes: readonly number[], domains: readonly number[]): number[][] {
  const groups = new Map<number, number[]>();
  for (const node of nodes) {
    const group = groups.get(domains[node]!) ?? [];
    group.push(node);
    groups.set(domains[node]!, group);
  }
  return [...groups.values()];
}

function sumOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0);
}

/** Divides an amount in proportion to `widths`. What exceeds the limit of one share is divided among the others. */
function poured(amount: number, widths: readonly number[], limits: readonly number[]): number[] {
  const levels = widths.map(() => 0);
  let open = [...widths.keys()];
  let left = amount;
  while (open.length > 0 && left > 1e-9) {
    const width = open.reduce((sum, at) => sum + (widths[at] as number), 0);
    const overflowing = open.filter((at) => (left * (widths[at] as number)) / width > (limits[at] as number));
    if (overflowing.length === 0) {
      for (const at of open) levels[at] = (left * (widths[at] as number)) / width;
      return levels;
    }
    for (const at of overflowing) {
      levels[at] = limits[at] as number;
      left -= limits[at] as number;
    }
    open = open.filter((at) => !overflowing.includes(at));
  }
  return levels;
}
