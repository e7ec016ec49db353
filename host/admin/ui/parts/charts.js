// The last hour, from the series of `GET /v1/activity`.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { compact, count, number, sum, timeOfDay } from "../lib/format.js";
import { html } from "../lib/html.js";
import { HandlerLink, Version } from "./basics.js";

/** The outcomes, from the bottom of a bar to its top. Each has a CSS color of the same name. */
export const OUTCOMES = ["handled", "deferred", "failed", "rejected"];

const HEIGHT = 170;
const SPARKLINE_HEIGHT = 24;
const MAX_LISTED_DEPLOYMENTS = 3;
const FONT = "12px system-ui, sans-serif";

/** Outcomes per minute. The legend has the hour's totals, or the minute pointed at. */
export function ActivityChart({ start, series }) {
  const [minute, setMinute] = useState(null);
  const timeOf = (minute) => Date.parse(start) + minute * 60_000;
  const value = (outcome) => (minute === null ? sum(series[outcome]) : series[outcome][minute]);
  const isEmpty = OUTCOMES.every((outcome) => sum(series[outcome]) === 0);

  return html`<div class="chart">
    <dl class="stats">
      ${OUTCOMES.map(
        (it) =>
          html`<div><dt><span class="swatch ${it}" />${it}</dt><dd>${number(value(it))}</dd></div>`,
      )}
    </dl>
    <p class="note">
      ${minute === null ? "Outcomes per minute" : `Outcomes at ${timeOfDay(timeOf(minute))}`}
      ${isEmpty && ": none in the last hour"}
    </p>
    <${Plot} series=${series} timeOf=${timeOf} onPoint=${setMinute} />
    <${Deployments} deployments=${series.deployments} timeOf=${timeOf} />
  </div>`;
}

/** A tiny chart of the last hour. A table has many of them, so it is plain SVG without axes. */
export function Sparkline({ series }) {
  if (!series) return html`<svg class="sparkline" aria-hidden="true" />`;

  const tops = stack(series);
  const scale = (SPARKLINE_HEIGHT - 2) / Math.max(1, ...tops.flat());
  const bar = (top, minute) =>
    top ? `M${minute + 0.5} ${SPARKLINE_HEIGHT}v${-Math.max(1, top * scale)}` : "";
  const marks = series.deployments.map(({ minute }) => `M${minute + 0.5} 0V${SPARKLINE_HEIGHT}`);

  const layers = OUTCOMES.map(
    (outcome, index) => html`<path class=${outcome} d=${tops[index].map(bar).join("")} />`,
  );

  return html`<svg
    class="sparkline"
    viewBox="0 0 ${series.handled.length} ${SPARKLINE_HEIGHT}"
    preserveAspectRatio="none"
    role="img"
    aria-label=${describe(series)}
  >
    ${layers.reverse()}
    <path class="deployment" d=${marks.join("")} />
  </svg>`;
}

function describe(series) {
  const totals = OUTCOMES.map((outcome) => `${number(sum(series[outcome]))} ${outcome}`);
  return `Last hour: ${totals.join(", ")}, ${count(series.deployments.length, "deployment")}`;
}

/**
 * Stacks the outcomes. For each outcome and minute, returns the height at which that outcome's part
 * of the bar ends. Each part is drawn from the bottom, and the lower parts cover it. A height is
 * null if the outcome has no messages, because its color would otherwise show at the edges.
 */
function stack(series) {
  const heights = series.handled.map(() => 0);
  const top = (value, minute) => (value > 0 ? (heights[minute] += value) : null);
  return OUTCOMES.map((outcome) => series[outcome].map(top));
}

function Deployments({ deployments, timeOf }) {
  if (deployments.length === 0) return null;

  const latest = deployments
    .toSorted((a, b) => b.minute - a.minute)
    .slice(0, MAX_LISTED_DEPLOYMENTS);
  const earlier = deployments.length - latest.length;
  return html`<ul class="deployments" aria-label="Deployments">
    ${latest.map(
      ({ minute, handler, version }) => html`<li>
        <span class="swatch deployment" />
        <${HandlerLink} name=${handler} /> <${Version} digest=${version} />
        ${` became active at ${timeOfDay(timeOf(minute))}`}
      </li>`,
    )}
    ${earlier > 0 && html`<li>and ${count(earlier, "earlier change")}</li>`}
  </ul>`;
}

function Plot({ series, timeOf, onPoint }) {
  const element = useRef();
  const plot = useRef();
  const deployments = useRef();
  deployments.current = series.deployments;

  useLayoutEffect(() => {
    const size = () => ({ width: element.current.clientWidth, height: HEIGHT });
    plot.current = new uPlot(
      { ...size(), ...plotOptions(deployments, onPoint) },
      null,
      element.current,
    );

    const observer = new ResizeObserver(() => plot.current.setSize(size()));
    observer.observe(element.current);
    const scheme = matchMedia("(prefers-color-scheme: dark)");
    scheme.onchange = () => plot.current.redraw();

    return () => {
      observer.disconnect();
      scheme.onchange = null;
      plot.current.destroy();
    };
  }, []);

  useLayoutEffect(() => {
    const times = series.handled.map((_, minute) => timeOf(minute) / 1_000);
    plot.current.setData([times, ...stack(series).reverse()]);
  }, [series]);

  return html`<div class="plot" ref=${element} role="img" aria-label=${describe(series)} />`;
}

/** Returns a function, so that uPlot reads the color again after a change of theme. */
function color(name) {
  return () => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);
}

function plotOptions(deployments, onPoint) {
  const axis = { stroke: color("muted"), font: FONT, ticks: { show: false } };
  const bars = { paths: uPlot.paths.bars({ size: [0.72] }), width: 0, points: { show: false } };
  const wholeSteps = Array.from({ length: 10 }, (_, power) =>
    [1, 2, 5].map((it) => it * 10 ** power),
  );

  return {
    padding: [10, 12, 0, 0],
    legend: { show: false },
    cursor: { y: false, points: { show: false }, drag: { x: false, y: false } },
    scales: {
      x: { range: (_, min, max) => [min - 30, max + 30] },
      y: { range: (_, min, max) => [0, Math.max(4, max * 1.05)] },
    },
    axes: [
      {
        ...axis,
        size: 28,
        space: 70,
        grid: { show: false },
        values: (_, all) => all.map((it) => timeOfDay(it * 1_000)),
      },
      {
        ...axis,
        size: 44,
        incrs: wholeSteps.flat(),
        grid: { stroke: color("border"), width: 1 },
        values: (_, all) => all.map(compact),
      },
    ],
    series: [{}, ...OUTCOMES.map((outcome) => ({ ...bars, fill: color(outcome) })).reverse()],
    hooks: {
      setCursor: [(plot) => onPoint(plot.cursor.idx ?? null)],
      draw: [(plot) => deployments.current.forEach(({ minute }) => markMinute(plot, minute))],
    },
  };
}

function markMinute(plot, minute) {
  const { ctx, bbox } = plot;
  const x = plot.valToPos(plot.data[0][minute], "x", true);
  const pixel = uPlot.pxRatio;

  ctx.save();
  ctx.fillStyle = color("text")();
  ctx.fillRect(x - pixel / 2, bbox.top, pixel, bbox.height);
  ctx.beginPath();
  ctx.arc(x, bbox.top, 3 * pixel, 0, 2 * Math.PI);
  ctx.fill();
  ctx.restore();
}
