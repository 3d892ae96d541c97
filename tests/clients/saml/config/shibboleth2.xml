<SPConfig xmlns="urn:mace:shibboleth:3.0:native:sp:config" logger="/etc/shibboleth/console.logger">
  <TCPListener address="127.0.0.1" port="@daemon_port"/>
  <ApplicationDefaults entityID="@site/shibboleth" REMOTE_USER="mail" signing="true">
    <Sessions handlerSSL="false" cookieProps="http" redirectLimit="exact">
      <SSO entityID="@issuer">SAML2</SSO>
      <Logout>SAML2 Local</Logout>
      <Handler type="MetadataGenerator" Location="/Metadata"/>
    </Sessions>
    <MetadataProvider type="XML" validate="true" path="@folder/idp-metadata.xml"/>
    <AttributeExtractor type="XML">
      <Attributes xmlns="urn:mace:shibboleth:2.0:attribute-map">
        <Attribute name="urn:oid:0.9.2342.19200300.100.1.3" id="mail"/>
        <Attribute name="urn:oid:2.5.4.4" id="sn"/>
        <Attribute name="Role" nameFormat="urn:oasis:names:tc:SAML:2.0:attrname-format:basic" id="role"/>
      </Attributes>
    </AttributeExtractor>
    <CredentialResolver type="File" use="signing" key="@folder/signing.key" certificate="@folder/signing.crt"/>
    <CredentialResolver type="File" use="encryption" key="@folder/encryption.key" certificate="@folder/encryption.crt"/>
  </ApplicationDefaults>
  <SecurityPolicyProvider type="XML" validate="true" path="/etc/shibboleth/security-policy.xml"/>
  <ProtocolProvider type="XML" validate="true" path="/etc/shibboleth/protocols.xml"/>
</SPConfig>
