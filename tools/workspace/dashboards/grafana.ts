/** What a dashboard needs to say, and the JSON that Grafana makes of it. */

export interface Query {
  readonly expr: string;
  /** Name of each line. `{{label}}` stands for the value of a label. */
  readonly legend?: string;
}

export interface Panel {
  readonly title: string;
  /** What it means when the panel looks bad, and what to do. */
  readonly description: string;
  /** `lines` over time, or the latest `value`. */
  readonly kind: 'lines' | 'value';
  /** A unit of Grafana, such as `s` or `bytes`. */
  readonly unit: string;
  readonly queries: readonly Query[];
  /** From this value on, or below it with `isFloor`, something is wrong. */
  readonly limit?: number;
  readonly isFloor?: boolean;
  /** Words in place of numbers. */
  readonly words?: Readonly<Record<number, string>>;
  /** Shows the names of the series in place of their values. */
  readonly showsNames?: boolean;
}

export interface Dashboard {
  /** Part of the address of the dashboard, which must stay the same. */
  readonly uid: string;
  readonly title: string;
  readonly description: string;
  /** Whether the reader chooses one node. Queries then contain `$instance`. */
  readonly isOfOneNode: boolean;
  readonly rows: readonly { readonly title: string; readonly panels: readonly Panel[] }[];
}

const gridColumns = 24;
const datasource = { type: 'prometheus', uid: '${datasource}' };
/** The fields of a link that Grafana expects. */
const noLink = { icon: '', tooltip: '', asDropdown: false, includeVars: false, targetBlank: false };
/** Number of panels side by side, and their height. */
const sizes = { value: { perRow: 8, height: 4 }, lines: { perRow: 3, height: 8 } } as const;

/** The dashboard as Grafana imports it. */
export function grafanaJson({ uid, title, description, isOfOneNode, rows }: Dashboard): object {
  const panels: object[] = [];
  let y = 0;
  for (const row of rows) {
    panels.push({
      id: panels.length + 1,
      type: 'row',
      title: row.title,
      collapsed: false,
      gridPos: { x: 0, y, w: gridColumns, h: 1 },
      panels: [],
    });
    y += 1;
    let [x, height] = [0, 0];
    for (const panel of row.panels) {
      const { perRow, height: h } = sizes[panel.kind];
      const w = gridColumns / perRow;
      if (x + w > gridColumns) [x, y, height] = [0, y + height, 0];
      panels.push({ id: panels.length + 1, gridPos: { x, y, w, h }, ...panelJson(panel) });
      [x, height] = [x + w, Math.max(height, h)];
    }
    y += height;
  }
  return {
    uid,
    title,
    description,
    tags: ['engram'],
    schemaVersion: 39,
    editable: true,
    graphTooltip: 1,
    refresh: '30s',
    time: { from: 'now-3h', to: 'now' },
    links: [{ ...noLink, type: 'dashboards', title: 'Engram', tags: ['engram'], keepTime: true }],
    templating: { list: variables(isOfOneNode) },
    panels,
  };
}

function variables(isOfOneNode: boolean): readonly object[] {
  const source = { name: 'datasource', label: 'Prometheus', type: 'datasource', query: 'prometheus' };
  const query = 'label_values(up{job="engram"}, instance)';
  const node = { name: 'instance', label: 'Node', type: 'query', datasource, query, refresh: 2, sort: 1 };
  return isOfOneNode ? [source, node] : [source];
}

function panelJson({ title, description, kind, unit, queries, limit, isFloor, words, showsNames }: Panel): object {
  const [below, above] = isFloor === true ? ['red', 'green'] : ['green', 'red'];
  const steps = [{ color: below, value: null }, ...(limit === undefined ? [] : [{ color: above, value: limit }])];
  const mappings = words && [
    { type: 'value', options: Object.fromEntries(Object.entries(words).map(([value, text]) => [value, { text }])) },
  ];
  const isValue = kind === 'value';
  return {
    type: isValue ? 'stat' : 'timeseries',
    title,
    description,
    datasource,
    targets: queries.map(({ expr, legend = '__auto' }, index) => ({
      refId: String.fromCharCode(65 + index),
      datasource,
      expr,
      legendFormat: legend,
      ...(isValue && { instant: true }),
    })),
    fieldConfig: {
      defaults: {
        unit,
        thresholds: { mode: 'absolute', steps },
        ...(mappings && { mappings }),
        ...(!isValue && {
          min: 0,
          color: { mode: 'palette-classic' },
          custom: {
            fillOpacity: 8,
            showPoints: 'never',
            thresholdsStyle: { mode: limit === undefined ? 'off' : 'dashed' },
          },
        }),
      },
      overrides: [],
    },
    options: isValue
      ? {
          reduceOptions: { calcs: ['lastNotNull'], fields: '', values: false },
          colorMode: limit === undefined ? 'none' : 'background',
          graphMode: 'none',
          textMode: showsNames === true ? 'name' : 'auto',
        }
      : {
          legend: { calcs: [], displayMode: 'list', placement: 'bottom', showLegend: true },
          tooltip: { mode: 'multi', sort: 'desc' },
        },
  };
}
