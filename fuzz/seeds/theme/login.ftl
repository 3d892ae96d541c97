<#import "template.ftl" as layout><#-- A comment --><#include "footer.ftl">
<style>
@import url("../base.css") screen;
@font-face { font-family: "Acme"; src: url(a.woff2) format("woff2"); unicode-range: U+0-7F, U+4??; }
:root { --main: hsl(200deg 50% 40% / 0.9); }
@media (min-width: 48em) { body > div:not(.dark) { background: #fff url('../img/bg.png') no-repeat; } }
:is(form, main :where(div *)) input[type="submit"] { background-color: var(--main, red) !important; border-radius: 4px; }
#logo::before, a:link { font: 1rem/2 "Acme", serif; background-image: linear-gradient(rgb(1, 2, 3), blue); }
</style>
<@layout.registrationLayout displayInfo=(a > 1); section>
<div id=logo class="${properties.kcLogo!'logo'}"><img src="${url.resourcesPath}/img/logo.svg" alt="Logo"></div>
<form style="color: red"><!-- A comment --><input type="submit" id="kc-login"><a href="${url.loginResetCredentialsUrl}"></a></form>
</@layout.registrationLayout>
