// Runs in the page: finds text whose contrast is below the 4.5 of WCAG's level AA.

function luminance(color) {
  const [r, g, b] = color.match(/\d+/g).map(v => v / 255).map(v => v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4);
  return 0.2126 * r + 0.7152 * g + 0.0722 * b;
}

function ground(element) {
  const color = getComputedStyle(element).backgroundColor;
  return color === "rgba(0, 0, 0, 0)" ? ground(element.parentElement) : color;
}

function contrast(element) {
  const both = [getComputedStyle(element).color, ground(element)].map(color => luminance(color) + 0.05);
  return Math.max(...both) / Math.min(...both);
}

function lowContrast() {
  const shown = [...document.querySelectorAll("body *")].filter(element => element.checkVisibility() && element.innerText);
  return shown.filter(element => contrast(element) < 4.5).map(element => element.innerText);
}
