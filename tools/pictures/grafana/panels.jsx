// Each kind of panel. @grafana/ui exports neither the state timeline nor the heatmap: those are drawn here.
import { FieldType, formattedValueToString, getDisplayValueAlignmentFactors, getFieldDisplayName, getFieldDisplayValues, getValueFormat } from '@grafana/data';
import { BarGauge, BigValue, Table, TimeSeries, VizRepeater } from '@grafana/ui';

const ORANGES = ['#7f2704', '#a63603', '#d94801', '#f16913', '#fd8d3c', '#fdae6b', '#fdd0a2', '#fee6ce'];
const Nothing = ({ text = 'No data' }) => <div style={{ display: 'grid', placeItems: 'center', height: '100%', opacity: 0.7 }}>{text}</div>;

const withLabels = (text, { __dataContext }) => text.replace(/\$\{__field\.labels\.(\w+)\}/g, (_, name) => __dataContext.value.field.labels[name]);

// One drawing for each value, as large as there is room.
function Values({ panel, data: { data, fieldConfig }, width, height, theme }) {
  const { options } = panel, bars = panel.type === 'bargauge';
  const values = getFieldDisplayValues({ fieldConfig, reduceOptions: options.reduceOptions, replaceVariables: withLabels, theme, data, timeZone: 'utc' });
  return (
    <VizRepeater
      source={values} getValues={() => values} renderCounter={0} autoGrid={!bars} itemSpacing={bars ? 10 : 3}
      getAlignmentFactors={getDisplayValueAlignmentFactors} {...{ width, height }} {...options}
      renderValue={({ value, alignmentFactors, ...size }) => bars
        ? <BarGauge {...options} {...size} {...{ theme, alignmentFactors }} value={value.display} field={value.field} itemSpacing={10} />
        : <BigValue {...options} {...size} {...{ theme, alignmentFactors }} value={value.display} disableWideLayout={!options.wideLayout} />}
    />
  );
}

function Lines({ panel, data: { data, fieldConfig }, width, height, timeRange }) {
  const frames = data.filter(({ length }) => length);
  if (!frames.length) return <Nothing text={fieldConfig.defaults.noValue} />;
  const { options } = panel;
  return <TimeSeries frames={frames} structureRev={1} timeZone="utc" legend={options.legend} {...{ options, width, height, timeRange }} />;
}

function Rows({ panel, data: { data, fieldConfig }, width, height }) {
  return data[0]?.fields.length ? <Table data={data[0]} cellHeight="sm" noHeader={!panel.options.showHeader} {...{ width, height, fieldConfig }} /> : <Nothing text={fieldConfig.defaults.noValue} />;
}

// Cells from left to right in rows with names, over an axis of time.
function Cells({ rows, width, height, timeRange, theme, left }) {
  const [from, to] = [timeRange.from.valueOf(), timeRange.to.valueOf()];
  const x = (at) => left + ((Math.min(to, Math.max(from, at)) - from) / (to - from)) * (width - left);
  const tall = (height - 22) / rows.length, room = (width - left) / 70;
  const each = [5, 10, 30, 60, 120, 240, 480, 1440].map((minutes) => minutes * 60e3).find((one) => (to - from) / one < room);
  const ticks = Array.from({ length: Math.floor((to - from) / each) }, (_, at) => Math.ceil(from / each) * each + at * each);
  const text = { fill: theme.colors.text.primary, fontSize: 12 };
  return (
    <svg width={width} height={height}>
      {rows.map(({ name, cells }, row) => (
        <g key={row} transform={`translate(0 ${row * tall})`}>
          <text {...text} x={left - 8} y={tall / 2 + 4} textAnchor="end">{name}</text>
          {cells.map(({ from: start, to: end, color, label }, at) => (
            <g key={at}>
              <rect x={x(start)} y={1} width={Math.max(1, x(end) - x(start))} height={tall - 2} fill={color} fillOpacity={0.8} />
              {label && x(end) - x(start) > 8 * label.length && <text x={x(start) + 4} y={tall / 2 + 4} fontSize={12} fill={theme.colors.getContrastText(color)}>{label}</text>}
            </g>
          ))}
        </g>
      ))}
      {ticks.map((at) => <text {...text} key={at} x={x(at)} y={height - 4} textAnchor="middle">{new Date(at).toISOString().slice(11, 16)}</text>)}
    </svg>
  );
}

const valueOf = (frame) => frame.fields.find(({ type }) => type === FieldType.number);

function States({ data: { data, step }, ...rest }) {
  const rows = data.filter(({ length }) => length).map((frame) => {
    const field = valueOf(frame), cells = [];
    frame.fields[0].values.forEach((at, i) => {
      const { color, text } = field.display(field.values[i]), last = cells.at(-1), end = at + step * 1000;
      if (last?.label === text && last.to >= at) last.to = end;
      else cells.push({ from: at, to: end, color, label: text });
    });
    return { name: getFieldDisplayName(field, frame, data), cells };
  });
  return rows.length ? <Cells {...rest} rows={rows} left={8 * Math.max(...rows.map(({ name }) => name.length)) + 8} /> : <Nothing />;
}

function Heat({ panel, data: { data, step }, ...rest }) {
  const bound = (frame) => Number(valueOf(frame).labels.le.replace('+Inf', 'Infinity'));
  const frames = data.filter(({ length }) => length).sort((one, other) => bound(one) - bound(other));
  if (!frames.length) return <Nothing />;
  const below = new Map(), unit = getValueFormat(panel.options.yAxis.unit);
  const counts = frames.map((frame) => frame.fields[0].values.map((at, i) => {
    const sum = valueOf(frame).values[i], count = sum - (below.get(at) ?? 0);
    below.set(at, sum);
    return { at, count };
  }));
  const most = Math.max(1, ...counts.flat().map(({ count }) => count));
  const rows = counts.map((row, i) => ({
    name: i % 2 ? '' : formattedValueToString(unit(bound(frames[i]))),
    cells: row.filter(({ count }) => count > 0).map(({ at, count }) => ({ from: at - step * 1000, to: at, color: ORANGES[Math.round((count / most) ** 0.5 * 7)] })),
  }));
  return <Cells {...rest} rows={rows.reverse()} left={64} />;
}

const KINDS = { stat: Values, bargauge: Values, timeseries: Lines, table: Rows, 'state-timeline': States, heatmap: Heat };
export const Shown = (given) => { const Kind = KINDS[given.panel.type]; return <Kind {...given} />; };
