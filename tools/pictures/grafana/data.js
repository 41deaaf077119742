// What Grafana's Prometheus data source and panel editor do: queries, frames, field settings.
import {
  applyFieldOverrides, createDataFrame, dateTime, displayNameOverrideProcessor, FieldType,
  identityOverrideProcessor, rangeUtil, standardFieldConfigEditorRegistry, standardTransformers,
  standardTransformersRegistry, transformDataFrame, valueMappingsOverrideProcessor,
} from '@grafana/data';
import { firstValueFrom } from 'rxjs';

const SCRAPED = 60; // seconds

const setting = (id, process = identityOverrideProcessor, path = id) => ({
  id, path, name: id, process, shouldApply: () => true, settings: {}, isCustom: path !== id,
});
standardFieldConfigEditorRegistry.setInit(() => [
  ...['unit', 'min', 'max', 'decimals', 'color', 'noValue', 'thresholds', 'links'].map((id) => setting(id)),
  setting('mappings', valueMappingsOverrideProcessor), setting('displayName', displayNameOverrideProcessor),
  ...['cellOptions', 'width', 'hidden'].map((path) => setting(`custom.${path}`, identityOverrideProcessor, path)),
]);
standardTransformersRegistry.setInit(() => [...new Set(Object.values(standardTransformers))].map(
  (transformation) => ({ id: transformation.id, name: transformation.id, transformation }),
));

// What an editor sets where the dashboard says nothing.
const LINES = {
  drawStyle: 'line', lineInterpolation: 'linear', lineWidth: 1, fillOpacity: 0, gradientMode: 'none', spanNulls: false,
  showPoints: 'auto', pointSize: 5, barAlignment: 0, barWidthFactor: 0.6, stacking: { mode: 'none', group: 'A' },
  axisPlacement: 'auto', axisLabel: '', axisColorMode: 'text', scaleDistribution: { type: 'linear' },
  hideFrom: { tooltip: false, viz: false, legend: false }, thresholdsStyle: { mode: 'off' },
};

function settingsOf({ type, fieldConfig }) {
  const given = fieldConfig?.defaults ?? {};
  const custom = type === 'timeseries' ? { ...LINES, ...given.custom } : { ...given.custom };
  if (custom.stacking) custom.stacking = { group: 'A', ...custom.stacking };
  const color = { mode: type === 'timeseries' ? 'palette-classic' : 'thresholds' };
  const steps = (given.thresholds?.steps ?? [{ color: 'green' }]).map((step) => ({ ...step, value: step.value ?? -Infinity }));
  return { defaults: { color, ...given, custom, thresholds: { mode: 'absolute', steps } }, overrides: fieldConfig?.overrides ?? [] };
}

const duration = (seconds) => (seconds % 60 ? `${seconds}s` : `${seconds / 60}m`);

async function result({ variables, from, to }, path, expr, step, more) {
  const values = { __interval: duration(step), __rate_interval: duration(Math.max(step + SCRAPED, 4 * SCRAPED)), __range: duration((to - from) / 1000), __range_s: (to - from) / 1000, __from: from, '__to:date:seconds': Math.floor(to / 1000), ...variables };
  const query = expr.replace(/\$([a-z_]+)|\$\{([a-z_:]+)\}/g, (_, name, braced) => values[name ?? braced]);
  const answer = await (await fetch(`/api/v1/${path}`, { method: 'POST', body: new URLSearchParams({ query, ...more }) })).json();
  if (answer.status !== 'success') throw new Error(`${answer.error}: ${query}`);
  return answer.data.result;
}

function table({ refId }, found, single) {
  const labels = [...new Set(found.flatMap(({ metric }) => Object.keys(metric)))];
  const column = (name, type, values) => ({ name, type, values });
  return createDataFrame({
    refId,
    // Among several queries, an empty one keeps its columns for time and value.
    fields: found.length === 0 && single ? [] : [
      column('Time', FieldType.time, found.map(({ value }) => value[0] * 1000)),
      ...labels.map((name) => column(name, FieldType.string, found.map(({ metric }) => metric[name] ?? ''))),
      column(single ? 'Value' : `Value #${refId}`, FieldType.number, found.map(({ value }) => Number(value[1]))),
    ],
  });
}

function series({ refId, legendFormat }, { metric, values }) {
  const name = legendFormat.replace(/{{(\w+)}}/g, (_, label) => metric[label] ?? '').trim();
  return createDataFrame({
    refId,
    fields: [
      { name: 'Time', type: FieldType.time, values: values.map(([at]) => at * 1000) },
      { name: 'Value', type: FieldType.number, labels: metric, config: { displayNameFromDS: name }, values: values.map(([, value]) => Number(value)) },
    ],
  });
}

// The data of a panel, and its settings on each field.
export async function framesOf(panel, width, theme, asked) {
  const { from, to } = asked;
  const range = { from: dateTime(from), to: dateTime(to) };
  const step = rangeUtil.calculateInterval(range, Math.round(panel.maxDataPoints ?? width), panel.interval).intervalMs / 1000;
  const grid = (at) => Math.floor(at / 1000 / step) * step;
  let data = (await Promise.all((panel.targets ?? []).map(async (target) => {
    if (!target.instant) return (await result(asked, 'query_range', target.expr, step, { start: grid(from), end: grid(to), step })).map((one) => series(target, one));
    const found = await result(asked, 'query', target.expr, step, { time: to / 1000 });
    if (target.format === 'table') return [table(target, found, panel.targets.length === 1)];
    return found.map((one) => series(target, { ...one, values: [one.value] }));
  }))).flat();
  if (panel.transformations) data = await firstValueFrom(transformDataFrame(panel.transformations, data, { interpolate: (text) => text }));
  const fieldConfig = settingsOf(panel);
  data = applyFieldOverrides({ data, fieldConfig, replaceVariables: (text) => text, theme, timeZone: 'utc' });
  for (const { fields } of data) for (const field of fields) field.config.custom = { ...fieldConfig.defaults.custom, ...field.config.custom };
  return { data, fieldConfig, step };
}
