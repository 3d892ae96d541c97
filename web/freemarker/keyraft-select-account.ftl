<#import "template.ftl" as layout>
<#import "keyraft-commons.ftl" as keyraft>
<@layout.registrationLayout; section>
  <#if section == "header" || section == "title">
    ${msg("chooseAccountTitle")}
  <#elseif section == "form">
    <@keyraft.form id="kc-switch-user-form">
      <p><a id="kc-continue" href="${switchUser.continueUrl}">${msg("continueAs", switchUser.username)}</a></p>
      <p>${msg("switchUserSignsOut")}</p>
      <@keyraft.buttons>
        <@keyraft.button id="kc-switch-user" label="doSwitchUser" name="code" value=switchUser.code primary=false/>
      </@keyraft.buttons>
    </@keyraft.form>
  </#if>
</@layout.registrationLayout>
