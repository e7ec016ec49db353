/* Written by `npm run build`. licenses.txt has the licenses of the libraries. */
var $e,Bi,bf,En,jr,Ml,Vi,Tl,Ui,qr,Wr,zi,Jo=Symbol.for("pv"),Al={},Ll=[],Sf=/^m(i|n|o|s|text|space)$/,ji=Array.isArray,Yr=Ll.slice,Gn=Object.assign;function Wn(e){e&&e.parentNode&&e.remove()}function Wi(e,t,n){var o,l,r,s={},a=arguments.length;for(r in t)r=="key"?o=t[r]:r=="ref"&&typeof e!="function"?l=t[r]:s[r]=t[r];return a>2&&(s.children=a>3?Yr.call(arguments,2):n),Ko(e,s,o,l,null)}function Ko(e,t,n,o,l){var r={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:Jo,__v:l||++Bi,__i:-1,__u:0};return!l&&$e.vnode&&$e.vnode(r),r}function Pl(e){return e.children}function Cl(e,t){this.props=e,this.context=t,this.__g=0}function qn(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&qn(e.__,e.__i+1)}function Gr(e){(8&e.__g||(e.__g|=8,En.push(e),Ml++))&&jr==$e.debounceRendering||((jr=$e.debounceRendering)||queueMicrotask)(Gi)}function Gi(){try{for(var e,t,n,o,l,r,s,a=1;En.length;)if($e.__k&&$e.__k(),En.length>a&&En.sort(Vi),e=En.shift(),a=En.length,e&&8&e.__g&&(l=e.__P)&&(o=(t=e.__v).__e,r=[],s=[],(n=Gn({constructor:Jo},t)).__v=t.__v+1,$e.vnode&&$e.vnode(n),Kr(l,n,t,e.__n,l.namespaceURI,32&t.__u?[o]:null,r,o||qn(t),32&t.__u,s),n.__v=t.__v,n.__.__k[n.__i]=n,Ji(r,n,s),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.some(function(f){return f&&(n.__e=f.__e)})}finally{(Ml=En.length)&&(jr||queueMicrotask)(Gi)}}function qi(e,t,n,o,l,r,s,a,f,d,$){var h,_,g,y,C,T,L,b=o.__k||Ll;for(ji(t)||(t=[t]),f=xf(n,t,b,f,T=t.length),h=0;h<T;h++)(g=n.__k[h])!=null&&(_=~g.__i&&b[g.__i]||Al,g.__i=h,L=Kr(e,g,_,l,r,s,a,f,d,$),y=g.__e,(_.ref!=g.ref||8&_.__u)&&(_.ref&&Jr(_.ref,null,g,_),g.ref&&$.push(g.ref,g.__c||y,g)),C=C||y,!(4&g.__u)||g.__v&&f&&f==_.__e&&typeof g.type=="function"?typeof g.type=="function"&&L!==void 0?f=L:y&&(f=y.nextSibling):f=Yi(g,f,e,!_.__v),_.__&&(_.__=_.__e=null),g.__u&=-21);return n.__e=C,f}function xf(e,t,n,o,l){var r,s,a,f,d,$,h,_,g,y=n.length,C=y,T=0,L=0,b=e.__k=Array(l);for(r=0;r<l;r++)(s=t[r])!=null&&typeof s!="boolean"&&typeof s!="function"?(typeof s!="object"||s.constructor===String?s=b[r]=Ko(null,s):ji(s)?s=b[r]=Ko(Pl,{children:s}):s.constructor===Jo&&s.__b?s=b[r]=Ko(s.type,s.props,s.key,s.ref,s.__v):b[r]=s,f=r+T,s.__=e,s.__b=e.__b+1,a=null,~(d=s.__i=kf(s,n,f,C))&&(C--,(a=n[d])&&(a.__u|=2)),a&&a.__v?(s.__u|=16,d==f-1?T--:d==f+1?T++:d!=f&&(d>f?T--:T++,L=1)):(~d||(l>y?T--:l<y&&T++),typeof s.type!="function"&&(s.__u|=4))):b[r]=null;if(L){for($=[],h=[],r=0;r<l;r++)if((s=b[r])&&16&s.__u){for(T=0,_=$.length;T<_;)$[g=T+_>>1]<s.__i?T=g+1:_=g;$[T]=s.__i,h[r]=T+1}for(T=$.length;r--;)h[r]&&(h[r]==T?T--:b[r].__u|=4)}if(C)for(r=0;r<y;r++)!(a=n[r])||2&a.__u||(a.__e==o&&(o=qn(a)),Qr(a,a));return o}function Yi(e,t,n,o){var l,r,s,a,f;if(typeof e.type=="function"){if(e.props.__P)return t;if(l=e.__k)for(r=0;r<l.length;r++)(s=l[r])&&(s.__=e,t=Yi(s,t,n,!1));return t}for(t&&!t.parentNode&&(t=qn(e))&&!t.parentNode&&(t=null),a=e.__e,f=t;f&&f.nodeType==8;)f=f.nextSibling;for(a!=f&&(!o&&n.moveBefore&&a.parentNode?n.moveBefore(a,t):n.insertBefore(a,t||null)),t=a;(t=t&&t.nextSibling)&&t.nodeType==8&&!t.data.startsWith("$s"););return t}function kf(e,t,n,o){var l,r=e.key,s=e.type,a=t[n],f=a&&!(2&a.__u);if(a===null&&r==null||f&&r==a.key&&s==a.type)return n;if(o>(f?1:0)){for(l=n-1;l>=0;l--)if((a=t[l])&&!(2&a.__u)&&r==a.key&&s==a.type)return l;for(l=n+1;l<t.length;l++)if((a=t[l])&&!(2&a.__u)&&r==a.key&&s==a.type)return l}return-1}function Fi(e,t,n){n==null&&(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function kl(e,t,n,o,l){var r,s;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.cssText=o=""),o)for(t in o)n&&t in n||Fi(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Fi(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(s=Wr[t]||(Wr[t]=Tf(t)),(e.__a||(e.__a={}))[t]=qr,r=t!=(t=t.replace(Ui,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),n?e.addEventListener(t,s,r):e.removeEventListener(t,s,r));else{if(l=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!="width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Tf(e){return function(t){var n=this.__e;if(n){if(n=n[e],t[Tl]==null)t[Tl]=qr++;else if(t[Tl]<this.__a[e])return;return n($e.event?$e.event(t):t)}}}function Kr(e,t,n,o,l,r,s,a,f,d){var $,h,_,g,y,C,T,L,b,A,x,Q,I,X,W,te,j,M,G=t.type;if(t.constructor!==Jo)return null;128&n.__u&&(f=32&n.__u,$=n.__c.__z)&&(t.__u|=f,h=r=[],$.nodeType==8?a=El($,r):r.push($),a=r[0]||a),($=$e.__b)&&$(t);e:if(typeof G=="function"){_=s.length;try{if(L=t.props,b=($=G.prototype)&&$.render,A=($=G.contextType)&&o[$.__c],x=$?A?A.props.value:$.__:o,(g=n.__c)?(t.__c=g,2&g.__g&&(g.__g|=1)):(b?t.__c=g=new G(L,x):(t.__c=g=new Cl(L,x),g.constructor=G,g.render=Ef),A&&A.sub(g),g.state||(g.state={}),g.__n=o,g.__g|=8,g.__h=[],g.__k=[]),b&&(g.__s||(g.__s=g.state),G.getDerivedStateFromProps&&(g.__s==g.state&&(g.__s=Gn({},g.__s)),Gn(g.__s,G.getDerivedStateFromProps(L,g.__s)))),y=g.props,C=g.state,g.__v=t,n.__c){if(L!==y&&b&&!G.getDerivedStateFromProps&&g.componentWillReceiveProps&&g.componentWillReceiveProps(L,x),t.__v==n.__v&&!(8&g.__g)||!(4&g.__g)&&g.shouldComponentUpdate&&g.shouldComponentUpdate(L,g.__s,x)===!1){t.__v!=n.__v&&(g.props=L,g.state=g.__s,g.__g&=-9),t.__e=n.__e,t.__k=n.__k,t.__k.some(function(D){D&&(D.__=t)}),Ll.push.apply(g.__h,g.__k),g.__k=[],g.__h.length&&s.push(g),a=qn(n);break e}g.componentWillUpdate&&g.componentWillUpdate(L,g.__s,x),b&&g.componentDidUpdate&&g.__h.push(function(){g.componentDidUpdate(y,C,T)})}else b&&!G.getDerivedStateFromProps&&g.componentWillMount&&g.componentWillMount(),b&&g.componentDidMount&&g.__h.push(g.componentDidMount);g.context=x,g.props=L,g.__P=e,g.__g&=-5,Q=$e.__r,I=b?1:25;do g.__g&=-9,Q&&Q(t),$=g.render(g.props,g.state=g.__s,g.context);while(8&g.__g&&--I);b&&(Ll.push.apply(g.__h,g.__k),g.__k=[]),g.state=g.__s,g.getChildContext&&(o=Gn({},o,g.getChildContext())),b&&n.__c&&g.getSnapshotBeforeUpdate&&(T=g.getSnapshotBeforeUpdate(y,C)),X=$&&$.type===Pl&&$.key==null?$.props.children:$,L.__P&&($=a,l=(e=L.__P).namespaceURI,f=r=null,n.props&&n.props.__P!=e&&(n.__k.some(function(D){D&&Qr(D,D)}),n.__k=null),a=n.__k&&qn(n,0)),a=qi(e,X,t,n,o,l,r,s,a,f,d),L.__P&&(t.__e=null,a=$),t.__u&=-161,h&&h.some(Wn),g.__h.length&&s.push(g),1&g.__g&&(g.__g&=-4)}catch(D){if(s.length=_,t.__v=null,f||r)if(D&&D.then){if(t.__u|=128|f,r){for(~(j=r.indexOf(a||void 0))||(j=r.length);(M=r[j-1])&&M.nodeType==8;)j--;for(;j<r.length;j++)if(M=r[j])if(r[j]=null,W){if(M==te)break}else{if(M.nodeType!=8)break;M.data.startsWith("$s")&&(te=El(W=M))}}if(!W){for(;a&&a.nodeType==8&&a.nextSibling;)a=a.nextSibling;W=a}($=El(W=t.__c.__z||(t.__c.__z=W)))?(t.__e=W,a=$):t.__e=a,a=a&&a.nextSibling}else r&&r.some(Wn);else t.__e=n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(K){K&&(K.__=t)}),D&&D.then||Ki(t),($=n.__c)&&$.__v!=t&&((t.__c=$).__v=t),$e.__e(D,t,n)}}else a=t.__e=Cf(n.__e,t,n,o,l,r,s,f,d,e);return($=$e.diffed)&&$(t),a}function El(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function Ki(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(Ki))}function Ji(e,t,n){for(var o=0;o<n.length;)Jr(n[o++],n[o++],n[o++]);$e.__c&&$e.__c(t,e),e.some(function(l){try{e=l.__h,l.__h=[],e.some(function(r){r.call(l)})}catch(r){$e.__e(r,l.__v)}})}function Cf(e,t,n,o,l,r,s,a,f,d){var $,h,_,g,y,C,T,L,b=n.props||Al,A=t.props,x=t.type;if(x=="svg"?l="http://www.w3.org/2000/svg":x=="math"?l="http://www.w3.org/1998/Math/MathML":l||(l="http://www.w3.org/1999/xhtml"),r){for($=0;$<r.length;$++)if((y=r[$])&&(x?y.localName==x:y.nodeType==3)){e=y,r[$]=null;break}}if(!e){if(L=d.ownerDocument||document,!x)return L.createTextNode(A);e=L.createElementNS(l,x,A.is?A:d),a&&($e.__m&&$e.__m(t,r),a=!1),r=null}if(x){if(d=x=="template"&&e.content||e,r=x=="textarea"&&A.defaultValue!=null?null:r&&Yr.call(d.childNodes),!a&&r)for(b={},$=0;$<e.attributes.length;$++)b[(y=e.attributes[$]).name]=y.value;for($ in b)y=b[$],$=="dangerouslySetInnerHTML"?_=y:$=="children"||$ in A||$=="value"&&"defaultValue"in A||$=="checked"&&"defaultChecked"in A||kl(e,$,null,y,l);for($ in A)y=A[$],$=="children"?g=y:$=="dangerouslySetInnerHTML"?h=y:$=="value"?C=y:$=="checked"?T=y:a&&typeof y!="function"||b[$]===y||kl(e,$,y,b[$],l);h?(a||_&&(h.__html==_.__html||h.__html==e.innerHTML)||(e.innerHTML=h.__html),t.__k=[]):(_&&(e.textContent=""),(x=="foreignObject"||l=="http://www.w3.org/1998/Math/MathML"&&Sf.test(x))&&(l="http://www.w3.org/1999/xhtml"),qi(d,g,t,n,o,l,r,s,r?r[0]:n.__k&&qn(n,0),a,f),r&&r.some(Wn)),a&&x!="textarea"||($="value",x=="progress"&&C==null?e.removeAttribute($):C==null||C===e[$]&&(x!="progress"||C)||kl(e,$,C,b[$],l),$="checked",T!=null&&T!=e[$]&&kl(e,$,T,b[$],l))}else b===A||a&&e.data==A||(e.data=A);return e}function Jr(e,t,n,o){try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(l){$e.__e(l,n)}}function Qr(e,t,n){var o,l,r,s;if($e.unmount&&$e.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||Jr(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(a){$e.__e(a,t)}o.__P=o.__n=null}if(o=e.__k)for(s=0;s<o.length;s++)o[s]&&Qr(o[s],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(l=El(o,r=[]))&&(o==e.__e&&r.some(Wn),Wn(l),Wn(o)),Wn(e.__e)),e.__e=e.__c=e.__=null}function Ef(e,t,n){return this.constructor(e,n)}function Qi(e,t){var n,o,l,r;$e.__&&$e.__(e,t),t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=Ko(Pl,{children:[e]}),l=[],r=[],Kr(t,t.__k,o||Al,Al,t.namespaceURI,o?null:t.firstChild?Yr.call(t.childNodes):null,l,o?o.__e:t.firstChild,n,r),Ji(l,t.__k,r),t.__k.props.children=null}function Zi(e){function t(n){var o,l;return this.getChildContext||(o=new Set,(l={})[t.__c]=this,this.getChildContext=function(){return l},this.shouldComponentUpdate=function(r){this.props.value!=r.value&&o.forEach(function(s){s.__g|=4,Gr(s)})},this.sub=function(r){o.add(r);var s=r.componentWillUnmount;r.componentWillUnmount=function(){o.delete(r),s&&s.call(r)}}),n.children}return t.__c="__cC"+zi++,t.__=e,t.Provider=(t.Consumer=function(n,o){return n.children(o)}).contextType=t,t}$e={__e:function(e,t,n,o){for(var l,r,s;t=t.__;)if((l=t.__c)&&(t=l.__v)&&!(1&l.__g)){l.__g|=4;try{if((s=(r=l.constructor)&&r.getDerivedStateFromError)&&l.setState(r.getDerivedStateFromError(e)),l.componentDidCatch&&(l.componentDidCatch(e,o||{}),s=1),s&&8&l.__g)return void(l.__g|=2)}catch(a){e=a}}throw Ml=0,e}},Bi=0,bf=function(e){return e!=null&&e.constructor===Jo},Cl.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=Gn({},this.state)),typeof e=="function"&&(e=e(Gn({},n),this.props)),e&&(Gn(n,e),this.__v&&(t&&this.__k.push(t),Gr(this)))},Cl.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Gr(this))},Cl.prototype.render=Pl,En=[],Ml=0,Vi=function(e,t){return e.__v.__b-t.__v.__b},Tl=Symbol(),Ui=/(PointerCapture)$|Capture$/i,qr=0,Wr={},zi=0;var sa,tt,Xi,Zr=Object.is,Dl=0,ia=[],Nl=[],Qe=$e,ea=Qe.__r,ta=Qe.diffed,na=Qe.__c,oa=Qe.unmount;function Co(e){var t=sa++;Qe.__h&&Qe.__h(tt,t,Dl||e),Dl=0;var n=tt.__H||(tt.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function q(e){return Dl=1,Mf(fa,e)}function Mf(e,t,n){var o,l=Co(2);return l.t=e,l.__c||(l.__=[n?n(t):fa(void 0,t),function(r){var s=(l.__N||l.__)[0],a=l.t(s,r);Zr(s,a)||(l.__N=[a,l.__[1]],l.__c.setState({}))}],l.__c=tt,tt.__f||(tt.__f=!0,tt.shouldComponentUpdate=(o=tt.shouldComponentUpdate,function(r,s,a){var f=this.__H;if(!f)return!0;var d=!1,$=this.props!=r;if(f.__.some(function(_){_.__N&&(d=!0,Zr(_.__[0],_.__N[0])||($=!0))}),o){var h=o.call(this,r,s,a);return d?h||$:h}return!d||$}))),l.__}function pt(e,t){var n=Co(3);!Qe.__s&&es(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,tt.__H.__h.push(n))}function nt(e,t){var n=Co(4);!Qe.__s&&es(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,tt.__h.push(n))}function mt(e){return Dl=5,$n(function(){return{current:e}},[])}function $n(e,t){var n=Co(7);return es(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function aa(e){var t=tt.context[e.__c],n=Co(9);return n.c=e,t?(n.__==null&&(n.__=!0,t.sub(tt)),t.props.value):e.__}function ca(e){var t=Co(10),n=q();return t.__=e,tt.componentDidCatch||(tt.componentDidCatch=function(o,l){t.__&&t.__(o,l),n[1](o)}),[n[0],function(){return n[1]()}]}function ua(e){for(var t,n=[],o=function(){try{Qo(t)}catch(l){e?Qe.__e(l,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw l},n.push(t))}};t=Nl.shift();)o();Nl=n}function Af(){var e;do for(ua(1);e=ia.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(Qo),t.__h.some(Xr),t.__h=[]}catch(n){t.__h=[],Qe.__e(n,e.__v)}}while(Nl.length)}Qe.__k=ua,Qe.__r=function(e){ea&&ea(e);var t=e.__c,n=t.__H;n&&(tt==t?t.__h=[]:(n.__h.some(Qo),n.__h.some(Xr)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),tt=t,sa=0},Qe.diffed=function(e){ta&&ta(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&ra(ia.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),tt=null},Qe.__c=function(e,t){t.some(function(n){try{n.__h.some(Qo),n.__h=n.__h.filter(function(o){return!o.__||Xr(o)})}catch(o){n.__h=[function(){throw o}]}}),na&&na(e,t)},Qe.unmount=function(e){oa&&oa(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(l){try{if(l.__P&&l.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}l.__P=n,ra(Nl.push(l))}else Qo(l)}catch(r){t=r}}),o.__H=void 0,t&&Qe.__e(t,o.__v))};var la=typeof requestAnimationFrame=="function";function Lf(e){var t=function(){clearTimeout(n),la&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=la&&requestAnimationFrame(t)}function ra(e){e!=1&&Xi==Qe.requestAnimationFrame||((Xi=Qe.requestAnimationFrame)||Lf)(Af)}function Qo(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function Xr(e){e.__c=e.__()}function es(e,t){return!e||e.length!=t.length||t.some(function(n,o){return!Zr(n,e[o])})}function fa(e,t){return typeof t=="function"?t(e):t}var ts=`pumphouse-token:${location.pathname}`,da=["read","deploy","operate"],Rl={token:rs(e=>e.getItem(ts))},ns=()=>{},os=Zi();function Zo(){return Rl.token}function Ol(e){rs(t=>t.setItem(ts,e)),ns(Rl={token:e})}function Yn(e){rs(t=>t.removeItem(ts)),ns(Rl={reason:e})}function pa(){let[e,t]=q(Rl);return nt(()=>{ns=t},[]),e}function ls(e){let t=aa(os);if(e&&da.indexOf(t.role)<da.indexOf(e))return`needs the role ${e}; your token has the role ${t.role}`}function rs(e){try{return e(sessionStorage)}catch{return null}}var Pf=1e4,Df="The host no longer accepts your token. It was revoked or replaced.",Il=class extends Error{constructor(t,n){super(n),this.status=t}get isTemporary(){return this.status===0||this.status===429||this.status>=500}};function Tt(e,...t){return String.raw(e,...t.map(encodeURIComponent))}function Ct(e,t){let n=new URLSearchParams(Object.entries(t).filter(([,o])=>o));return n.toString()?`${e}?${n}`:e}function Mn(e){let[t,n]=e.split("/");return Tt`v1/handlers/${t}/${n}`}function Bt(e,t){return Vt("GET",e,{signal:t})}async function Vt(e,t,n={}){let{token:o=Zo()}=n,{status:l,text:r}=await Nf(e,t,{...n,token:o});if(l===401&&o&&o===Zo()&&Yn(Df),l===204)return null;let s=Rf(r);if(l<300&&s)return s;throw new Il(l,s?.detail??`unexpected answer with status ${l}`)}async function Nf(e,t,{token:n,body:o,signal:l,timeoutMs:r=Pf}){let s=AbortSignal.timeout(r),a={From:"web-ui"};n&&(a.Authorization=`Bearer ${n}`),o&&(a["Content-Type"]="application/json");try{let f=await fetch(t,{method:e,headers:a,body:o&&JSON.stringify(o),cache:"no-store",signal:l?AbortSignal.any([l,s]):s});return{status:f.status,text:await f.text()}}catch{let f=s.aborted?"didn't answer in time":"can't be reached";throw new Il(0,`the host ${f}`)}}function Rf(e){try{return JSON.parse(e)}catch{return null}}function Kn(){(document.querySelector("dialog[open] h2")??document.querySelector("h1"))?.focus({preventScroll:!0})}function ma(){let e=null;addEventListener("focusin",n=>e=n.target),addEventListener("pointerdown",()=>e=null),new MutationObserver(()=>{!e||document.activeElement!==document.body||(e.isConnected?e.focus({preventScroll:!0}):Kn())}).observe(document.body,{childList:!0,subtree:!0})}var Of=new Intl.NumberFormat("en-US",{maximumFractionDigits:1}),If=new Intl.NumberFormat("en-US",{notation:"compact"}),ha={hour:"2-digit",minute:"2-digit",hourCycle:"h23"},Hf={...ha,second:"2-digit"},Ff=new Intl.DateTimeFormat("en-US",ha),Bf=new Intl.DateTimeFormat("en-US",{...Hf,month:"short",day:"numeric"}),ss=["B","KiB","MiB","GiB"],F=e=>Of.format(e),$a=e=>If.format(e),Hl=e=>Ff.format(e),ga=e=>Bf.format(e),Et=e=>e.reduce((t,n)=>t+n,0),Jn=e=>e.slice(0,12),vt=e=>e.charAt(0).toUpperCase()+e.slice(1);function we(e,t,n=`${t}s`){return`${F(e)} ${e===1?t:n}`}function Be(e){return we(e,"dead letter")}function Fl(e){return e>0&&e<.1?"<0.1/s":`${F(e<10?e:Math.round(e))}/s`}function cn(e){return e<120?`${Math.max(0,Math.floor(e))} s`:e<7200?`${Math.floor(e/60)} min`:`${F(Math.floor(e/3600))} h`}function is(e){return e>=1?`${F(e)} s`:`${(1e3*e).toFixed(e<.01?2:0)} ms`}function An(e){let t=Math.max(0,ss.findLastIndex((n,o)=>e>=1024**o));return`${F(e/1024**t)} ${ss[t]}`}function _a(e){let[,t,n]=e.match(/^([\d.]+) ?(B|[KMG]iB)$/)??[];return t*1024**ss.indexOf(n)}function va(e,t){if(e.length<=t)return e;let n=Math.floor(t/2),o=Xo(e,e.length-n);return`${e.slice(0,Xo(e,n))}\u2026${e.slice(o)}`}function Xo(e,t){return e.codePointAt(t-1)>65535?t-1:t}var ya=function(e,t,n,o){var l;t[0]=0;for(var r=1;r<t.length;r++){var s=t[r++],a=t[r]?(t[0]|=s?1:2,n[t[r++]]):t[++r];s===3?o[0]=a:s===4?o[1]=Object.assign(o[1]||{},a):s===5?(o[1]=o[1]||{})[t[++r]]=a:s===6?o[1][t[++r]]+=a+"":s?(l=e.apply(a,ya(e,a,n,["",null])),o.push(l),a[0]?t[0]|=2:(t[r-2]=0,t[r]=l)):o.push(a)}return o},wa=new Map;function ba(e){var t=wa.get(this);return t||(t=new Map,wa.set(this,t)),(t=ya(this,t.get(e)||(t.set(e,t=(function(n){for(var o,l,r=1,s="",a="",f=[0],d=function(_){r===1&&(_||(s=s.replace(/^\s*\n\s*|\s*\n\s*$/g,"")))?f.push(0,_,s):r===3&&(_||s)?(f.push(3,_,s),r=2):r===2&&s==="..."&&_?f.push(4,_,0):r===2&&s&&!_?f.push(5,0,!0,s):r>=5&&((s||!_&&r===5)&&(f.push(r,0,s,l),r=6),_&&(f.push(r,_,0,l),r=6)),s=""},$=0;$<n.length;$++){$&&(r===1&&d(),d($));for(var h=0;h<n[$].length;h++)o=n[$][h],r===1?o==="<"?(d(),f=[f],r=3):s+=o:r===4?s==="--"&&o===">"?(r=1,s=""):s=o+s[0]:a?o===a?a="":s+=o:o==='"'||o==="'"?a=o:o===">"?(d(),r=1):r&&(o==="="?(r=5,l=s,s=""):o==="/"&&(r<5||n[$][h+1]===">")?(d(),r===3&&(f=f[0]),r=f,(f=f[0]).push(2,0,r),r=0):o===" "||o==="	"||o===`
`||o==="\r"?(d(),r=2):s+=o),r===3&&s==="!--"&&(r=4,f=f[0])}return d(),f})(e)),t),arguments,[])).length>1?t:t[0]}var u=ba.bind(Wi);var Sa=2e3,Qn=5e3,Vf=6e3,Uf=3,Bl=new Set;function gn(){Bl.forEach(e=>e.restart())}document.addEventListener("visibilitychange",()=>{document.hidden||Bl.forEach(e=>e.wake())});function Re(e,{intervalMs:t=Sa,load:n,keepsData:o}={}){let[l,r]=q({}),s=mt();return s.current=n??(a=>Bt(e,a)),pt(()=>{if(!e)return;let a=new as((f,d)=>s.current(f,d),t,f=>r(d=>({...d.address===e||o?d:{},...f,address:e})));return Bl.add(a),a.restart(),()=>{Bl.delete(a),a.stop()}},[e,t]),l.address===e||o?l:{}}function xa({data:e,error:t,staleAt:n}){return!!e&&!t&&Date.now()<n}function Vl(){let[,e]=q();pt(()=>{let t=()=>document.hidden||e(Date.now()),n=setInterval(t,1e3);return document.addEventListener("visibilitychange",t),()=>{clearInterval(n),document.removeEventListener("visibilitychange",t)}},[])}var as=class{#t;#n;#o;#e=!1;constructor(t,n,o){Object.assign(this,{load:t,intervalMs:n,onChange:o})}stop(){clearTimeout(this.#t),this.#n?.abort()}wake(){this.#e&&this.restart()}async restart(){this.stop();let{signal:t}=this.#n=new AbortController,n=Date.now();this.#e=!1;try{let o=await this.load(t,this.#o);t.aborted||this.#r(o,Date.now()-n)}catch(o){t.aborted||this.#s(o)}}#r(t,n){let o=Math.max(this.intervalMs,n*Uf),l=Date.now();this.#o=t,this.onChange({data:t,error:null,updatedAt:l,staleAt:l+o+Vf}),this.intervalMs&&this.#l(o)}#s(t){this.onChange({error:t}),(this.intervalMs||t.isTemporary)&&this.#l(Sa)}#l(t){this.#t=setTimeout(()=>{this.#e=document.hidden,this.#e||this.restart()},t)}};var se={overview:"#/",groups:(e={})=>Ct("#/dead-letters",e),list:e=>Ct("#/dead-letters/list",e),deadLetter:(e,t)=>Ct(Tt`#/dead-letters/${e}`,t),handlers:"#/handlers",handler:e=>`#/handlers/${e.split("/").map(encodeURIComponent).join("/")}`};function ka(){let[e,t]=q(location.hash);nt(()=>{let r=()=>t(location.hash);return addEventListener("hashchange",r),()=>removeEventListener("hashchange",r)},[]);let[,n,o]=e.match(/^#?\/?([^?]*)\??(.*)$/s),l=n.split("/").filter(Boolean).map(Ta);return{path:n,segments:l,query:new URLSearchParams(o)}}function cs(){if(!location.hash.startsWith("#code="))return null;let e=Ta(location.hash.slice(6));return history.replaceState(null,"",se.overview),e}function Ta(e){try{return decodeURIComponent(e)}catch{return e}}function Ut(e){return e.endsWith("/*")}function Eo(e){return e.split("/")[0]}function _n({handler:e,handlers:t}){return Ut(e)?t.map(n=>n.handler):[e]}var Ul=/((?:(?![ \n\t])[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800])+)/u,zf=/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;function Ca(e){return Array.from(e,t=>`\\u{${t.codePointAt(0).toString(16)}}`).join("")}function el(e){return new TextEncoder().encode(e)}function Ea(e){if(e.body_base64==null)return el(e.body??"");let t=atob(e.body_base64);return new Uint8Array(t.length).map((n,o)=>t.charCodeAt(o))}function Ma(e){return btoa(Array.from(e,t=>String.fromCharCode(t)).join(""))}function us(e){return e.toString(16).padStart(2,"0")}function Aa(e,t,n){let o=r=>r>=32&&r<127?String.fromCharCode(r):".",l=[];for(let r=t;r<Math.min(n,e.length);r+=16){let s=Array.from(e.subarray(r,r+16)),a=s.map(us).join(" ").padEnd(48);l.push(`${r.toString(16).padStart(8,"0")}  ${a} ${s.map(o).join("")}`)}return l.join(`
`)}function tl(e){try{return JSON.parse(e),!0}catch{return!1}}function La(e){let t=0,n=o=>`
${"  ".repeat(Math.min(t+=o,16))}`;return e.replace(zf,o=>o==="{"||o==="["?o+n(1):o==="}"||o==="]"?n(-1)+o:o===","?o+n(0):o===":"?": ":o.trim())}function zl(e,t){let n=URL.createObjectURL(new Blob(t,{type:"application/octet-stream"}));Object.assign(document.createElement("a"),{href:n,download:e}).click(),setTimeout(()=>URL.revokeObjectURL(n),6e4)}var jf={ok:"M6 10.3l2.8 2.7L14 7.5",error:"M10 5.5v5.2M10 14.2v.1",warning:"M10 5.5v5.2M10 14.2v.1",info:"M10 9.3v5.2M10 5.8v.1",unknown:"M6 10h.1M10 10h.1M14 10h.1"};function O({value:e,max:t=4e3}){let n=va(e,t).split(Ul),o=l=>u`<span class="escape">${Ca(l)}</span>`;return u`<bdi dir="ltr">${n.map((l,r)=>r%2?o(l):l)}</bdi>`}function vn({level:e}){return u`<svg class="icon ${e}" viewBox="0 0 20 20" aria-hidden="true">
    <circle cx="10" cy="10" r="10" />
    <path d=${jf[e]} />
  </svg>`}function zt({level:e="unknown",children:t}){return u`<span class="badge ${e}">${t}</span>`}function Mt({value:e}){return e==null?u`<span class="muted" title="Unknown">–</span>`:u`<span class=${e===0?"muted":""}>${F(e)}</span>`}function ot({value:e}){let t=Date.parse(e),n=Number.isNaN(t)?e:ga(t);return u`<time datetime=${e} title=${e}>${n}</time>`}function lt({digest:e}){return u`<code title=${e}><${O} value=${Jn(e)} /></code>`}function un({name:e}){return Ut(e)?u`<span class="muted">no handler (<${O} value=${Eo(e)} max=${140} />)</span>`:u`<a href=${se.handler(e)}><${O} value=${e} max=${140} /></a>`}function Z({kind:e="",needs:t,isDisabled:n,onClick:o,label:l,hint:r,type:s="button",children:a}){let f=ls(t),d=!!(f||n);return u`<button
    type=${s}
    class="button ${e}"
    aria-label=${l}
    aria-disabled=${d?"true":void 0}
    title=${f?`This ${f}.`:r}
    onClick=${$=>d?$.preventDefault():o?.()}
  >${a}</button>`}function fn({needs:e,action:t}){let n=ls(e);return n&&u`<p class="note">${t} ${n}.</p>`}function it({text:e}){let[t,n]=q(!1),o=()=>navigator.clipboard.writeText(e).then(()=>n(!0),()=>{});return pt(()=>n(!1),[e]),u`<div class="command">
    <code>${e}</code>
    ${navigator.clipboard&&u`<${Z} kind="quiet small" onClick=${o}>${t?"Copied":"Copy"}<//>`}
  </div>`}function ye({level:e="info",action:t,children:n}){return u`<div class="notice ${e}" role=${e==="error"?"alert":void 0}>
    <${vn} level=${e} />
    <div class="grow">${n}</div>
    ${t}
  </div>`}function De({error:e,title:t}){if(!e)return null;let n=t?`${t}: ${e.message}`:vt(e.message);return u`<${ye} level="error"><${O} value=${n} /><//>`}function Ve({title:e,children:t}){return u`<div class="empty">
    <strong>${e}</strong>${t&&u`<p>${t}</p>`}
  </div>`}function wt({result:{data:e,error:t},what:n,children:o}){let l=e&&t?.status===0?null:t;return u`
    <${De} error=${l} title="Can't ${e?"update":"load"} ${n}" />
    ${e?o(e):!t&&u`<p class="empty loading">Loading ${n}…</p>`}
  `}function At({title:e,heading:t=e,parents:n=[],subtitle:o,children:l}){return nl(e),u`<div class="page-header">
    <div class="grow">
      ${n.length>0&&u`<nav class="breadcrumbs" aria-label="Breadcrumbs">
          ${n.map(([r,s])=>u`<a href=${s}>${r}</a>`)}
        </nav>`}
      <h1 tabindex="-1">${t}</h1>
      ${o&&u`<p class="subtitle">${o}</p>`}
    </div>
    <div class="actions">${l}</div>
  </div>`}function nl(e){pt(()=>{document.title=`${e} \xB7 Pumphouse`},[e])}function Me({title:e,tools:t,children:n}){return u`<section class="card" aria-label=${e}>
    <div class="card-header">
      <h2>${e}</h2>
      <div class="actions">${t}</div>
    </div>
    ${n}
  </section>`}function Zn({rows:e,kind:t="facts"}){let n=r=>typeof r=="string"?u`<${O} value=${r} />`:r,o=([r,s])=>u`<div><dt>${n(r)}</dt><dd>${n(s)}</dd></div>`,l=e.filter(([,r])=>r!=null&&r!==!1);return u`<dl class=${t}>
    ${l.map(o)}
  </dl>`}function Ln({label:e,value:t,onInput:n}){return u`<input
    type="search"
    aria-label=${e}
    placeholder=${e}
    value=${t}
    onInput=${o=>n(o.target.value)}
  />`}var Wf=["group","handler","subscription","reason","text","since","missing"],ol=new Map([["1h",{label:"Last hour",hours:1}],["24h",{label:"Last 24 hours",hours:24}],["7d",{label:"Last 7 days",hours:168}]]);function Pa(e){let t=Object.fromEntries(Wf.filter(n=>e.get(n)).map(n=>[n,e.get(n)]));return ol.has(t.since)||delete t.since,t.missing==="true"?t.missing=!0:delete t.missing,t}function jl(e){if(!e.since)return e;let t=new Date(Date.now()-ol.get(e.since).hours*36e5);return{...e,since:t.toISOString()}}function Oe(e,t={},n=[]){let o=Object.entries(t).flatMap(([a,f])=>[f].flat().map(d=>[a,d])).filter(([,a])=>a).map(Gf),l=n.map(Da),s=n.some(a=>a.startsWith("-"))?[...o,"--",...l]:[...l,...o];return["pumphouse",e,...s].join(" ")}function Wl(e,{ids:t,...n},o={}){let l=!t&&fs(n);return Oe(`dead-letters ${e}`,{...n,all:l,...o},t)}function fs(e){return Object.keys(e).every(t=>t==="missing")}function Gf([e,t]){if(t===!0)return`--${e}`;let n=String(t);return`--${e}${n.startsWith("-")?"=":" "}${Da(n)}`}function Da(e){return/^[\w./:-]+$/.test(e)?e:Ul.test(e)||/[\n\t]/.test(e)?`$'${Array.from(el(e),t=>`\\x${us(t)}`).join("")}'`:`'${e.replace(/['\\]/g,"'\\$&'")}'`}var ll=1e5,qf=500,Yf=2e3,Kf=1e3,Jf=["failed","unknown","duplicate","not-found","not-removed"],Na=4,Qf=512*1024*1024,ds=new Set;function Mo(){return{selected:0,finished:0,read:0,...{planned:[],failures:[],errors:[],totals:new Map}}}function ps(e){return Vt("DELETE",Tt`v1/jobs/${e}`)}async function Yl(e,t,n){let o=await Vt("POST",`v1/dead-letters/${e}?wait_ms=0`,{body:t});return ms(o,n)}async function ms(e,t){let n={...Mo(),jobId:e.id},o=!1;for(;e.results&&Xf(n,e),!e.done;){t.onProgress({...n}),t.cancel.aborted&&!o&&(await Gl(()=>ps(e.id),n,t),o=!0),t.leave.throwIfAborted();let l=Ct(Tt`v1/jobs/${e.id}`,{wait_ms:qf,after:e.next});e=await Gl(()=>Bt(l),n,t)}return t.leave.aborted||ds.add(e.id),n}async function Ra(e,t){let n=Mo(),o=new Map,l="";for(;l!=null&&n.planned.length<=ll;){t.leave.throwIfAborted();let r=Ct("v1/dead-letters",{...e,limit:Kf,after:l}),s=await Gl(()=>Bt(r),n,t);Object.entries(s.withheld).forEach(([a,f])=>o.set(a,f));for(let{id:a}of s.entries.filter(f=>!o.has(f.id)))ql(n,{id:a,result:"planned",detail:"to save it in a file"});t.onProgress({...n}),l=s.next}return o.forEach((r,s)=>ql(n,{id:s,result:"failed",detail:r})),n}async function hs(e,t){let n={...Mo(),selected:e.length},o=[],l=0;for(let r=0;r<e.length&&l<Qf;r+=Na){let s=e.slice(r,r+Na),a=await Promise.all(s.map(f=>Zf(f,n,t)));if(t.cancel.aborted)return{...Mo(),isCancelled:!0};for(let{line:f,...d}of a)ql(n,d),f&&o.push(f),l+=f?.length??0;t.onProgress({...n})}return n.finished<e.length&&(n.errors=[`the file is full at ${An(l)}; use the command to save all`]),o.length>0&&zl("dead-letters.json",o),n}async function Zf(e,t,n){try{let o=()=>Bt(Tt`v1/dead-letters/${e}`),{message:l}=await Gl(o,t,{...n,leave:n.cancel});return{id:e,result:"saved",line:`${JSON.stringify(l)}
`}}catch(o){return{id:e,result:o.status===404?"not-found":"failed",detail:o.message}}}async function Gl(e,t,n){for(;;)try{return await e()}catch(o){if(!o.isTemporary||n.leave.aborted)throw o;n.onProgress({...t,interruption:o.message}),await new Promise(l=>setTimeout(l,Yf))}}function Xf(e,t){t.results.forEach(s=>ql(e,s));let{selected:n,finished:o,read:l,errors:r}=t;Object.assign(e,{selected:n,finished:o,read:l,errors:r}),Object.assign(e,{waitingFor:t.waiting_for,isCancelled:t.cancelled})}function ql(e,t){e.finished+=1,e.totals.set(t.result,(e.totals.get(t.result)??0)+1),t.result==="planned"&&e.planned.push(t),Jf.includes(t.result)&&e.failures.push(t)}function Xn({title:e,onClose:t,children:n}){let o=mt();nt(()=>{let r=document.activeElement;return o.current.showModal(),Kn(),()=>queueMicrotask(()=>r.isConnected?r.focus():Kn())},[]);let l=r=>{r.target===o.current&&t()};return u`<dialog
    ref=${o}
    aria-labelledby="dialog-title"
    onCancel=${l}
    onClose=${l}
  >
    <h2 id="dialog-title" tabindex="-1">${e}</h2>
    ${n}
  </dialog>`}var ed=256*1024,Oa=16*1024*1024;function Ia({action:{message:e,needsTarget:t},status:n,onSubmit:o,onClose:l}){let[r,s]=q(null);async function a(f){f.preventDefault();let{body:d,to:$}=f.target.elements;try{o({to:$?.value||void 0,to_handlers:new FormData(f.target).getAll("handler"),body_base64:d&&Ma(await od(d))})}catch(h){s(h)}}return u`<form class="stack" onSubmit=${a}>
    ${e&&u`<${nd} original=${e.body} />`}
    ${t&&u`<${td} subscriptions=${n.subscriptions} />`}
    <${De} error=${r} />
    <div class="dialog-actions">
      <${Z} onClick=${l}>Cancel<//>
      <${Z} type="submit" kind="primary">Preview<//>
    </div>
  </form>`}function td({subscriptions:e}){let[t,n]=q(""),o=e.filter(({name:l})=>l===t).flatMap(_n);return u`
    <label class="field">
      Subscription for dead letters that name none
      <select name="to" onChange=${l=>n(l.target.value)}>
        <option value="">Leave them out</option>
        ${e.map(({name:l})=>u`<option value=${l}>${l}</option>`)}
      </select>
    </label>
    ${o.length>1&&u`<div key=${t} class="stack tight" role="group" aria-labelledby="to-handlers">
        <p id="to-handlers">Handlers that haven't handled them yet</p>
        ${o.map(l=>u`<label><input type="checkbox" name="handler" value=${l} /> ${l}</label>`)}
      </div>`}
  `}function nd({original:e}){let[t,n]=q(e);if(e==null||e.length>ed||e.includes("\r"))return u`
      <p>
        This body is binary, is large, or has carriage returns, so the page can't edit it exactly.
        Download it, correct it, and choose the file.
      </p>
      <label class="field">Corrected body<input name="body" type="file" required /></label>
    `;let o=tl(e)&&!tl(t);return u`
    <label class="field" for="corrected-body">Corrected body</label>
    <textarea
      id="corrected-body"
      name="body"
      rows="10"
      spellcheck=${!1}
      value=${t}
      onInput=${l=>n(l.target.value)}
    />
    <p class="note" role="status">
      ${o?"The original was valid JSON, but this isn't.":"The headers stay the same."}
    </p>
  `}async function od(e){if(!e.files)return el(e.value);let[t]=e.files;if(t.size>Oa)throw new Error(`the file is larger than ${An(Oa)}`);return new Uint8Array(await t.arrayBuffer())}function Ze({label:e,columns:t,rows:n,rowKey:o,isNested:l}){let r=({title:f,kind:d=""})=>u`<th scope="col" class=${d}>
      <span class=${d.includes("control")?"visually-hidden":""}>${f}</span>
    </th>`,s=f=>t.map(({title:d,kind:$,cell:h})=>u`<td class=${$} data-title=${d}>${h(f)}</td>`),a=f=>u`<tr key=${o(f)} class=${l?.(f)?"nested":void 0}>${s(f)}</tr>`;return u`<table aria-label=${e}>
    <thead><tr>${t.map(r)}</tr></thead>
    <tbody>${n.map(a)}</tbody>
  </table>`}function jt(e,t,n=25){let[o,l]=q(0),r=Math.max(0,Math.ceil(e.length/n)-1),s=Math.min(o,r),a=s*n,f=e.slice(a,a+n),d=u`<${rl}
    label=${t}
    text="${F(a+1)}–${F(a+f.length)} of ${F(e.length)}"
    onPrevious=${s>0&&(()=>l(s-1))}
    onNext=${s<r&&(()=>l(s+1))}
  />`;return{rows:f,pager:d,reset:()=>l(0)}}function Kl(e,t,n){let[o,l]=q(""),r=o.trim().toLowerCase(),s=e.filter(h=>n(h).some(_=>_.toLowerCase().includes(r))),{rows:a,pager:f,reset:d}=jt(s,t),$=h=>{l(h),d()};return{rows:a,pager:f,search:{label:`Search ${t}`,value:o,onInput:$}}}function rl({label:e,text:t,onPrevious:n,onNext:o}){return!n&&!o?null:u`<nav class="pager" aria-label="Pages of ${e}">
    <span class="grow muted">${t}</span>
    <${Z} kind="small" isDisabled=${!n} onClick=${n}>Previous<//>
    <${Z} kind="small" isDisabled=${!o} onClick=${o}>Next<//>
  </nav>`}var ld=5;function Jl({label:e,progress:t}){let{selected:n,finished:o,read:l,waitingFor:r,failures:s,interruption:a}=t,f=[n>0&&`${F(o)} of ${F(n)} done`,n===0&&o>0&&`${F(o)} found`,s.length>0&&we(s.length,"failure"),l>0&&`${F(l)} received from the broker`,r&&`waiting for ${r}`];return u`<div class="stack tight">
    <p class="lead" role="status">${e}…</p>
    <${$s} label=${e} finished=${o} selected=${n} />
    <p class="muted"><${O} value=${f.filter(Boolean).join(" \xB7 ")||"Starting"} /></p>
    ${a&&u`<${ye} level="warning">
        <${O} value="Connection lost: ${a}. The page keeps trying." />
      <//>`}
  </div>`}function $s({label:e,finished:t,selected:n}){return n===0?u`<progress key="unknown" aria-label=${e} />`:u`<progress aria-label=${e} max=${n} value=${t} />`}function gs({task:{progress:e,error:t,continues:n},name:o}){let{totals:l,failures:r,errors:s,isCancelled:a,read:f}=e,d=Array.from(l,([C,T])=>`${F(T)} ${C}`),$=o==="scan"?`${Be(f)} read`:"nothing was done",h=d.join(", ")||$;if(t){let C=n&&(t.status===0||t.status>=500||e.jobId);return u`
      <${De}
        error=${t}
        title=${C?"The result is unknown":"The host refused it"}
      />
      ${d.length>0&&u`<p>Until then: ${h}.</p>`}
      ${C&&u`<p>The job may still run. It is safe to repeat the action.</p>`}
      <${sl} progress=${e} />
    `}let _=r.length>0||s.length>0;return u`
    <p class="lead" role="status"><${vn} level=${a?"warning":_?"error":"ok"} />${a?"Cancelled":_?"Ended with problems":"Done"}: ${h}</p>
    <${sl} progress=${e} />
  `}function sl({progress:{errors:e,failures:t},title:n="Failures"}){return u`
    ${e.map(o=>u`<${ye} level="warning"><${O} value=${o} /><//>`)}
    ${t.length>0&&u`<h3>${n} (${F(t.length)})</h3>
      <${_s} label="failures" reports=${t} />`}
  `}function _s({label:e,reports:t}){let{rows:n,pager:o}=jt(t,e,ld),l=({result:r,detail:s})=>`${r}${r==="planned"?"":":"} ${s}`;return u`<div class="reports">
    <ul aria-label=${e}>
      ${n.map(r=>u`<li>
          <code><${O} value=${r.id} /></code>
          <span><${O} value=${l(r)} max=${600} /></span>
        </li>`)}
    </ul>
    ${o}
  </div>`}var rd=1e6,vs={redrive:{title:"Redrive dead letters",verb:"redrive",effect:"Each goes back to its handler, and is removed once the handler has confirmed it."},correct:{title:"Correct and redrive",verb:"redrive",effect:"The handler gets the corrected body. After an ack, the dead letter is removed."},discard:{title:"Discard dead letters",verb:"discard",effect:"Discarding removes them permanently. You can't undo it."},save:{title:"Save dead letters",verb:"save",effect:"They stay where they are. The file has one message a line, like the output of the command."},scan:{title:"Scan the destinations"}};function Ha({action:e,status:t,onClose:n}){let o=e.name==="correct"||e.name==="redrive"&&e.needsTarget,[l,r]=q(o?null:{}),s=()=>{n(),gn()},a=u`<${Ia}
    action=${e}
    status=${t}
    onSubmit=${r}
    onClose=${s}
  />`;return e.jobId||e.name==="scan"?a=u`<${sd} action=${e} onClose=${s} />`:l&&(a=u`<${id} action=${e} options=${l} onClose=${s} />`),u`<${Xn} title=${vs[e.name].title} onClose=${s}>${a}<//>`}function Ql(){let[e,t]=q(null),n=mt();pt(()=>()=>n.current?.abort(),[]);async function o(l,{continues:r=!1}={}){let s=new AbortController;n.current=new AbortController;let{signal:a}=n.current;r||(a.onabort=()=>s.abort());let f=$=>a.aborted||t(h=>({...h,...$})),d=()=>{s.abort(),f({isCancelling:!0})};t({progress:Mo(),continues:r,onCancel:d});try{f({progress:await l({onProgress:h=>f({progress:h}),cancel:s.signal,leave:a}),isDone:!0})}catch($){f({error:$,isDone:!0})}r&&gn()}return[e,o]}function sd({action:{name:e,jobId:t},onClose:n}){let[o,l]=Ql();nt(()=>{l(a=>t?ms({id:t},a):Yl("scan",{},a),{continues:!0})},[]);let r=e==="scan"&&Oe("dead-letters",{scan:!0});return o&&u`<${Fa} task=${o} name=${e} equivalent=${r} onClose=${n} />`}function id({action:{name:e,filter:t},options:n,onClose:o}){let[l,r]=Ql(),[s,a]=Ql(),[f,d]=q(""),{verb:$}=vs[e];nt(()=>{let y={filter:t,all:fs(t),dry_run:!0,...n};r(C=>$==="save"?Ra(t,C):Yl($,y,C))},[]);function h(y){if($==="save")return a(T=>hs(y,T));let C={filter:{...t,ids:y},...n,...f&&{rate:Number(f)}};a(T=>Yl($,C,T),{continues:!0})}let _=Wl($==="save"?"export":$,t,{to:n.to,"to-handler":n.to_handlers,rate:f&&Number(f),"with-body":e==="correct"&&"corrected.json"}),g={name:e,equivalent:_,onClose:o};return s?u`<${Fa} task=${s} ...${g} />`:l?.isDone&&!l.error&&!l.progress.isCancelled?u`<${ad}
      progress=${l.progress}
      rate=${f}
      onRate=${d}
      onConfirm=${h}
      ...${g}
    />`:u`
    <${De} error=${l?.error} title="The preview failed" />
    ${l?.progress.isCancelled&&u`<${ye}>The preview was cancelled.<//>`}
    ${l&&!l.isDone&&u`<${Jl} label="Preparing the preview" progress=${l.progress} />`}
    <p class="muted">Nothing changes until you confirm.</p>
    <div class="dialog-actions"><${Z} onClick=${o}>Cancel<//></div>
  `}function ad({name:e,progress:t,equivalent:n,rate:o,onRate:l,onConfirm:r,onClose:s}){let[a,f]=Ql(),{verb:d,effect:$}=vs[e],h=t.planned.slice(0,ll),_=h.map(T=>T.id),g=a&&!a.isDone;if(_.length===0)return u`
      <p class="lead" role="status">There is nothing to ${d}.</p>
      <${sl} progress=${t} />
      <div class="dialog-actions"><${Z} onClick=${s}>Close<//></div>
    `;let y=T=>{T.preventDefault(),r(_)},C=()=>f(T=>hs(_,T));return u`<form class="stack" onSubmit=${y}>
    <div role="status">
      <p class="lead">This will ${d} ${Be(_.length)}.</p>
      <p class="muted">${$}</p>
    </div>
    ${t.planned.length>ll&&u`<${ye}>More match. One action takes ${F(ll)}; repeat it for the rest.<//>`}
    <${_s} label="planned dead letters" reports=${h} />
    <${sl} progress=${t} title="Left out" />
    ${e==="redrive"&&_.length>1&&u`<${cd} rate=${o} onRate=${l} />`}
    ${g&&u`<${Jl} label="Saving" progress=${a.progress} />`}
    ${a?.isDone&&u`<${gs} task=${a} name="save" />`}
    <${it} text=${n} />
    <div class="dialog-actions">
      <${Z} onClick=${s}>Cancel<//>
      ${d==="discard"&&u`<${Z} isDisabled=${g} onClick=${C}>Save a copy<//>`}
      <${Z}
        type="submit"
        kind=${d==="discard"?"primary danger":"primary"}
        isDisabled=${g}
      >
        ${vt(d)} ${Be(_.length)}
      <//>
    </div>
  </form>`}function cd({rate:e,onRate:t}){return u`<label class="field inline">
    Maximum rate per second
    <input
      type="number"
      min="1"
      max=${rd}
      placeholder="No limit"
      value=${e}
      onInput=${n=>t(n.target.value)}
    />
  </label>`}function Fa({task:e,name:t,equivalent:n,onClose:o}){let{progress:l,isDone:r,isCancelling:s,continues:a,onCancel:f}=e,d=s?"Finishing the messages in progress":"In progress";return u`
    ${r&&u`<${gs} task=${e} name=${t} />`}
    ${!r&&u`<${Jl} label=${d} progress=${l} />`}
    ${!r&&a&&u`<p class="muted">The job continues if you close this dialog or the tab.</p>`}
    ${n&&u`<${it} text=${n} />`}
    <div class="dialog-actions">
      ${!r&&u`<${Z} isDisabled=${s} onClick=${f}>
          ${a?"Cancel job":"Cancel"}
        <//>`}
      ${(r||a)&&u`<${Z} onClick=${o}>Close<//>`}
    </div>
  `}var ud=["unacceptable","delivery-error","none"],fd=300,Ba=3;function il(e,t,n={}){let o=r=>Ct(e,{...r,...n}),l=r=>Bt(o(jl(t)),r);return Re(o(t),{intervalMs:Qn,load:l})}function Zl({filter:e,link:t,status:n}){let o=d=>location.replace(t({...e,...d})),[l,r]=q(e.text??"");pt(()=>r(e.text??""),[e.text]),pt(()=>{if(l===(e.text??""))return;let d=setTimeout(()=>o({text:l}),fd);return()=>clearTimeout(d)},[l,t(e)]);let s=(d,$)=>[...new Set([...$,e[d]])].filter(Boolean),a=(d,$,h,_,g=y=>y)=>u`<select
      aria-label=${$}
      value=${e[d]??""}
      onChange=${y=>o({[d]:y.target.value})}
    >
      <option value="">${h}</option>
      ${s(d,_).map(y=>u`<option value=${y}>${g(y)}</option>`)}
    </select>`,f=(d,$)=>e[d]&&u`<a class="chip" href=${t({...e,[d]:null})} title="Remove this filter">
      <${O} value=${$} max=${80} /><span aria-hidden="true">×</span>
    </a>`;return u`<div class="filters" role="search" aria-label="Dead letters">
    <${Ln} label="Search errors" value=${l} onInput=${r} />
    ${a("subscription","Subscription","All subscriptions",n.subscriptions.map(d=>d.name))}
    ${a("reason","Reason","Any reason",ud)}
    ${a("since","Time of rejection","Any time",ol.keys(),pd)}
    ${f("group",`Group ${e.group}`)}
    ${f("handler",dd(e.handler))}
    ${f("missing","Only in the index")}
  </div>`}function eo({scope:e="",selection:t,onAction:n}){let o=(l,r,s)=>u`<${Z} kind=${r} needs=${s} onClick=${()=>n({name:l,...t})}>
      ${`${vt(l)} ${e}`.trim()}
    <//>`;return[o("save"),o("discard","danger","operate"),o("redrive","primary","operate")]}function Ua({destinations:e}){return e.every(t=>!t.is_configured||t.depth===t.indexed)}function Xl({summary:e,filter:t,onAction:n}){if(!e)return null;if(t.missing)return u`<${ye}>
      Only the index still has these copies. The broker has dropped the messages, or another host
      or program has removed them, maybe after a redrive.
    <//>`;let o=e.destinations.filter(f=>f.is_configured&&f.depth!==f.indexed),l=e.destinations.filter(f=>f.missing>0),r=o.some(f=>f.depth>f.indexed)?"warning":"info",s=u`<${Z}
    kind="small"
    needs="operate"
    onClick=${()=>n({name:"scan"})}
  >
    Scan
  <//>`,a=u`<a class="button small" href=${se.groups({missing:!0})}>
    Show copies
  </a>`;return u`
    ${o.length>0&&u`<${ye} level=${r} action=${s}>
        <strong>This list may be incomplete.</strong> A scan reads the destinations.
        <${Va} destinations=${o} describe=${md} />
      <//>`}
    ${l.length>0&&u`<${ye} action=${a}>
        <strong>The index has copies that aren't in this list.</strong>
        <${Va} destinations=${l} describe=${hd} />
      <//>`}
  `}function Va({destinations:e,describe:t}){let n=l=>u`<p><${O} value=${t(l)} /></p>`,o=e.length-Ba;return u`
    ${e.slice(0,Ba).map(n)}
    ${o>0&&u`<p>and ${F(o)} more</p>`}
  `}function dd(e=""){return Ut(e)?`No handler (${Eo(e)})`:`Handler ${e}`}function pd(e){return ol.get(e).label}function md({name:e,depth:t,indexed:n}){return t==null?`${e} didn't report its number of dead letters.`:`${e} has ${Be(t)}, but the host knows ${F(n)}.`}function hd({name:e,missing:t,is_configured:n}){return n?`${e} no longer delivers ${Be(t)}.`:`${e} had ${Be(t)}, but this host's configuration doesn't name it.`}var er=16*1024,$d=1024*1024,gd=["originalTopic","originalMessageType","originalMessageId","originalTimestamp","rejectionReason","rejectionCause","rejectionMessage","rejectionTimestamp","rejectedBy","deliveryCount","redriveCount","firstRejection"];function za({id:e,filter:t,jobs:n,onAction:o}){let l=/^[\da-f-]+$/.test(e),r=Re(l?Tt`v1/dead-letters/${e}`:null,{intervalMs:null}),s=!l||r.error?.status===404,a=!s&&r.data,f=[["Dead letters",se.groups()]];Object.keys(t).length>0&&f.push([t.group?"Group":"List",se.list(t)]);let d=u`Dead letter <code><${O} value=${e} max=${64} /></code>`;return u`
    <${At} title="Dead letter" heading=${d} parents=${f}>
      ${a&&u`<${_d} letter=${a} isMissing=${t.missing} onAction=${o} />`}
    <//>
    <${fn} needs="operate" action="Correcting, redriving and discarding" />
    ${n}
    ${s?u`<div class="card">
            <${Ve} title="The host doesn't know this dead letter">
              ${"It may have been redriven or discarded. "}
              <a href=${f.at(-1)[1]}>Show the others</a>
            <//>
          </div>`:u`<${wt} result=${r} what="the dead letter">
            ${$=>u`<${vd} ...${$} />`}
          <//>`}
  `}function _d({letter:{entry:e,message:t},isMissing:n,onAction:o}){let r={filter:{ids:[e.id],...n&&{missing:!0}},needsTarget:!e.subscription};return u`
    <${Z} needs="operate" onClick=${()=>o({name:"correct",message:t,...r})}>Correct<//>
    <${eo} selection=${r} onAction=${o} />
  `}function vd({entry:e,message:t}){let n=[["Error",e.error||"The message has no error text."],["Error of the last redrive",e.redrive_error],["First error",e.first_error]],o=([l,r])=>r&&u`<${Me} title=${l}>
      <pre class="error-text"><${O} value=${r} max=${er} /></pre>
    <//>`;return u`<div class="columns">
    <div class="stack">
      ${n.map(o)}
      <${bd} id=${e.id} message=${t} />
      <${yd} headers=${t.headers} />
    </div>
    <${wd} entry=${e} message=${t} />
  </div>`}function wd({entry:e,message:t}){let n=[["Subscription",e.subscription],["Handler",e.handler&&u`<${un} name=${e.handler} />`],["Version",e.version&&u`<${lt} digest=${e.version} />`],["Rejected",u`<${ot} value=${e.rejected_at} />`],["Reason",e.reason],["Deliveries",e.deliveries],["Redrives",e.redrives],["Destination",e.destination],["Moved from",e.moved_from],["Message id",u`<code><${O} value=${e.message_id} /></code>`],["Ordering key",e.ordering_key],["Content type",t.content_type]];return u`<${Me} title="Details">
    <${Zn} rows=${n} />
    <div class="card-footer">
      <${it} text=${Wl("show",{ids:[e.id]})} />
    </div>
  <//>`}function yd({headers:e}){let t=Array.isArray(e)?e:Object.entries(e),{rows:n,pager:o}=jt(t.filter(([l])=>!gd.includes(l)),"headers");return u`<${Me} title="Headers">
    ${n.length>0&&u`<${Zn} kind="facts headers" rows=${n} />`}
    ${n.length===0&&u`<p class="empty">The sender set no headers.</p>`}
    ${o}
  <//>`}function bd({id:e,message:t}){let n=$n(()=>Ea(t),[t]),o=$n(()=>Sd(t,n),[t]),[l,r]=q(o[0]),s=f=>u`<button type="button" aria-pressed=${f===l} onClick=${()=>r(f)}>
      ${f}
    </button>`,a=u`
    <span class="muted">${An(n.length)}</span>
    <div class="segments" role="group" aria-label="Format">${o.map(s)}</div>
    <${Z} kind="small" onClick=${()=>zl(`${e}.bin`,[n])}>Download<//>
  `;return u`<${Me} title="Body" tools=${a}>
    ${n.length>0?u`<${xd} key=${l} format=${l} text=${t.body} bytes=${n} />`:u`<p class="empty">The body is empty.</p>`}
  <//>`}function Sd({body:e},t){return e==null?["Hex"]:t.length<=$d&&tl(e)?["Text","JSON","Hex"]:["Text","Hex"]}function xd({format:e,text:t,bytes:n}){let[o,l]=q(0),r=$n(()=>e==="Hex"?n:e==="JSON"?La(t):t,[n]),s=Math.ceil(r.length/er),[a,f]=[o*er,(o+1)*er],d=e==="Hex"?Aa(n,a,f):r.slice(Xo(r,a),Xo(r,f));return u`
    <pre
      class="body ${e.toLowerCase()}"
      tabindex="0"
      role="group"
      aria-label="Content of the body"
    >
      <${O} value=${d} max=${1/0} />
    </pre>
    <${rl}
      label="the body"
      text="Part ${F(o+1)} of ${F(s)}"
      onPrevious=${o>0&&(()=>l(o-1))}
      onNext=${o+1<s&&(()=>l(o+1))}
    />
  `}function ja({filter:e,status:t,jobs:n,onAction:o}){let l=il("v1/dead-letters/summary",e),{total:r,groups:s=[]}=l.data??{},a={filter:e,needsTarget:s.some(f=>!f.handler)};return u`
    <${At} title="Dead letters">
      ${r>0&&u`<${eo} scope="all" selection=${a} onAction=${o} />`}
    <//>
    <${fn} needs="operate" action="Scanning, redriving and discarding" />
    ${n}
    <${Xl} summary=${l.data} filter=${e} onAction=${o} />
    <section class="card" aria-label="Groups">
      <${Zl} filter=${e} link=${se.groups} status=${t} />
      <${wt} result=${l} what="the dead letters">
        ${f=>u`<${kd} summary=${f} filter=${e} />`}
      <//>
    </section>
  `}function kd({summary:e,filter:t}){let{groups:n,total:o}=e,{rows:l,pager:r}=jt(n,"groups"),s=o-Et(n.map(d=>d.count));return o===0?u`<${ws} summary=${e} filter=${t} />`:u`
    <${Ze} label="Groups" columns=${[{title:"Cause",kind:"main long",cell:d=>u`<a href=${se.list({...t,group:d.id})}>
      <${O} value=${d.cause||"no error text"} max=${200} />
    </a>`},{title:"Count",kind:"number",cell:d=>u`<${Mt} value=${d.count} />`},{title:"Handler",kind:"name",cell:d=>u`<${tr} ...${d} />`},{title:"First",cell:d=>u`<${ot} value=${d.first} />`},{title:"Last",cell:d=>u`<${ot} value=${d.last} />`}]} rows=${l} rowKey=${d=>d.id} />
    ${r}
    <p class="card-footer note">
      ${Be(o)}.
      ${s>0&&` Smaller groups have ${Be(s)}; a filter shows them.`}
      ${n.some(d=>d.cause.includes("*"))&&" A * stands for the parts that differ."}
      ${" "}<a href=${se.list(t)}>List all</a>
    </p>
  `}function tr({handler:e,destination:t}){return e?u`<${un} name=${e} />`:u`<span class="muted">unknown, in <${O} value=${t} max=${140} /></span>`}function ws({summary:e,filter:t}){return Object.keys(t).length>0?u`<${Ve} title="No dead letter matches">
      <a href=${se.groups()}>Show all groups</a>
    <//>`:!e||!Ua(e)?u`<${Ve} title="The host knows no dead letters">There may still be some.<//>`:u`<${Ve} title="No dead letters">
    Messages appear here if a handler rejects them, or if they run out of retries.
  <//>`}var Wa=50,Td={title:"Handler",kind:"name",cell:e=>u`<${tr} ...${e} />`};function Ga({filter:e,status:t,jobs:n,onAction:o}){let l=il("v1/dead-letters/summary",e),{total:r,groups:s=[]}=l.data??{},a=e.group&&s[0],f={filter:e,needsTarget:s.some(g=>!g.handler)},d=e.group?"Group of dead letters":"List of dead letters",$=a?.cause?u`<${O} value=${a.cause} max=${200} />`:d,h=a&&u`${Be(r)} · <${tr} ...${a} />`,_=[["Dead letters",se.groups({...e,group:null})]];return u`
    <${At} title=${d} heading=${$} parents=${_} subtitle=${h}>
      ${r>0&&u`<${eo} scope="all" selection=${f} onAction=${o} />`}
    <//>
    <${fn} needs="operate" action="Scanning, redriving and discarding" />
    ${n}
    <${Xl} summary=${l.data} filter=${e} onAction=${o} />
    <section class="card" aria-label="List">
      <${Zl} filter=${e} link=${se.list} status=${t} />
      <${Cd}
        key=${se.list(e)}
        filter=${e}
        summary=${l.data}
        onAction=${o}
      />
    </section>
  `}function Cd({filter:e,summary:t,onAction:n}){let[o,l]=q([]),r=il("v1/dead-letters",e,{limit:Wa,after:o.at(-1)}),{entries:s=[],next:a}=r.data??{},f=o.length*Wa,d=`${F(f+1)}\u2013${F(f+s.length)}`,$=s.length>0&&t?`${d} of ${F(t.total)}`:"";return u`
    <${wt} result=${r} what="the dead letters">${({entries:_,withheld:g})=>u`
    <${Ed} entries=${_} withheld=${g} />
    ${_.length>0?u`<${Md} entries=${_} filter=${e} onAction=${n} />`:o.length>0?u`<p class="empty">The dead letters of this page are gone.</p>`:u`<${ws} summary=${t} filter=${e} />`}
  `}<//>
    <${rl}
      label="dead letters"
      text=${$}
      onPrevious=${o.length>0&&(()=>l(o.slice(0,-1)))}
      onNext=${a&&(()=>l([...o,a]))}
    />
  `}function Ed({entries:e,withheld:t}){let n=Object.entries(t).filter(([r])=>e.every(s=>s.id!==r));if(n.length===0)return null;let[[o,l]]=n;return u`<${ye} level="warning">
    <${O} value="This page omits ${Be(n.length)}, such as ${o}: ${l}" />
  <//>`}function Md({entries:e,filter:t,onAction:n}){let[o,l]=q([]),r=e.filter(g=>o.includes(g.id)),s=r.map(g=>g.id),a={filter:{...t,ids:s},needsTarget:r.some(g=>!g.subscription)},f=s.length===e.length,d=()=>l(f?[]:e.map(g=>g.id)),$=g=>l(s.includes(g)?s.filter(y=>y!==g):[...s,g]),_=[{title:"Selected",kind:"control check",cell:({id:g})=>u`<input
      type="checkbox"
      aria-label="Select ${g}"
      checked=${s.includes(g)}
      onChange=${()=>$(g)}
    />`},{title:"Id",kind:"main id",cell:({id:g})=>u`<a href=${se.deadLetter(g,t)}><code>${g}</code></a>`},{title:"Rejected",cell:g=>u`<${ot} value=${g.rejected_at} />`},...t.group?[]:[Td],{title:"Redrives",kind:"number",cell:g=>u`<${Mt} value=${g.redrives} />`},{title:"Error",kind:"long",cell:g=>u`<${O} value=${g.error} max=${160} />`}];return u`
    <div class="selection">
      <label class="grow">
        <input
          type="checkbox"
          checked=${f}
          indeterminate=${s.length>0&&!f}
          onChange=${d}
        />
        Select this page
      </label>
      ${s.length>0&&u`<div class="actions">
          <${eo}
            scope="${s.length} selected"
            selection=${a}
            onAction=${n}
          />
        </div>`}
    </div>
    <${Ze}
      label="Dead letters"
      columns=${_}
      rows=${e}
      rowKey=${g=>g.id}
    />
  `}var Ad=3;function qa({onAction:e}){let{data:t=[],error:n}=Re("v1/jobs",{load:Ld}),o=t.filter(l=>!ds.has(l.id));return u`
    ${n?.status!==0&&u`<${De} error=${n} title="Can't load the running jobs" />`}
    ${o.length>0&&u`<${Me} title="Jobs">
        <ul class="rows">
          ${o.map(l=>u`<${Pd} key=${l.id} job=${l} onAction=${e} />`)}
        </ul>
      <//>`}
  `}async function Ld(e,t=[]){let{jobs:n}=await Bt("v1/jobs",e),o=t.filter(l=>!l.dry_run&&n.every(r=>r.id!==l.id));return[...n,...o.slice(0,Ad).map(l=>({...l,hasEnded:!0}))]}function Pd({job:e,onAction:t}){let[{isCancelling:n,error:o},l]=q({}),{id:r,operation:s,dry_run:a,started_by:f,selected:d,finished:$,failures:h,hasEnded:_}=e,g=a?`Preview of a ${s}`:vt(s),y=d>0?`${F($)} of ${F(d)} done`:"running",C=_?"ended":y+(h>0?`, ${we(h,"failure")}`:""),T=()=>t({name:s,jobId:r}),L=()=>{l({isCancelling:!0}),ps(r).then(gn,b=>l({error:b}))};return u`<li>
    <div class="grow stack tight">
      <p><strong>${g}</strong> · ${C}</p>
      ${!_&&u`<${$s} label=${g} finished=${$} selected=${d} />`}
      <p class="note">Started by <${O} value=${f} max=${200} /></p>
      <${De} error=${o} title="Can't cancel it" />
    </div>
    <div class="actions">
      ${!a&&u`<${Z} kind="small" needs="operate" onClick=${T}>
          ${_?"Show result":"Show progress"}
        <//>`}
      ${!_&&u`<${Z} kind="small" needs="operate" isDisabled=${n} onClick=${L}>
          Cancel job
        <//>`}
    </div>
  </li>`}function Ya({page:e,query:t,status:n}){let[o,l]=q(null),r=Pa(t);pt(()=>()=>l(null),[t.toString()]);let s=d=>l({...d,filter:jl(d.filter??{})}),a=u`<${qa} onAction=${s} />`;return u`
    <${e?e==="list"?Ga:za:ja} id=${e} filter=${r} status=${n} jobs=${a} onAction=${s} />
    ${o&&u`<${Ha} action=${o} status=${n} onClose=${()=>l(null)} />`}
  `}var Ja=100,Ka=3,Dd=15,Nd=2,Rd=3,Od=100,Id=new Map([["starting","its broker hasn't answered yet"],["held","its handler has asked for a hold"],["waiting","something that it needs is unavailable"],["draining","it finishes its last messages"]]);function Qa(e,t,n){let o=new Map(e.handlers.map(s=>[s.name,s])),l=(s,a)=>(s??[]).flatMap(f=>[...a(f)]);return[...Hd(e),...l(e.hosts,s=>Fd(s,e)),...l(e.handlers,Bd),...l(e.workers?.failures,Vd),...l(e.workers?.shortages,Ud),...t?zd(t):[],...l(t?.destinations,jd),...l(e.subscriptions,s=>Wd(s,o)),...l(e.subscriptions,s=>Yd(s,bs(n,s.name))),...l(e.subscriptions,Gd),...l(e.subscriptions,qd),...l(e.unread_queues,Kd)].sort((s,a)=>(a.level==="error")-(s.level==="error"))}function Za(e){return e.filter(o=>o.waiting>=Ja&&Ao(o)).sort((o,l)=>l.waiting-o.waiting).slice(0,Od).map(o=>o.name).sort()}function Xa(e){return e?.destinations.filter(n=>n.is_configured&&n.depth==null)?.map(n=>n.name)??[]}function ec(e){let t=new Map;for(let{name:n,warnings:o=[]}of e)for(let l of o)t.set(l,[...t.get(l)??[],n]);return[...t].map(([n,o])=>`${o.join(", ")}: ${n}`)}function bs(e,t){return e&&Object.hasOwn(e.subscriptions,t)?e.subscriptions[t]:null}function Ao(e){return e.healthy&&e.condition==="running"}function Ss(e){return e.condition==="paused"}function xs({digest:e,component:t,compiling:n,problem:o}){return!(e||t||n||o)}function rt(e,t,n,o,l){return{key:`${t} ${n}`,level:e,subject:n,text:o,...l}}function tc(e,t){return Date.now()-Date.parse(e)<=t*6e4}function nc(e){return{href:se.handler(e),label:"Show handler"}}function ks({name:e,handler:t}){return Ut(t)?{command:Oe("status",{subscription:e})}:{link:nc(t)}}function ys(e){return{href:e,label:"Show dead letters"}}function*Hd({store_problem:e,configuration_problem:t}){e&&(yield rt("error","store","The shared store","is unavailable, so only this host is shown",{detail:e,command:Oe("status")})),t&&(yield rt("error","configuration","The configuration file","has errors, and an earlier one is in use",{detail:t,command:Oe("check")}))}function*Fd(e,{subscriptions:t,handlers:n}){let o={command:Oe("status")};if(e.is_silent){let s=`has been silent for ${cn(e.last_seen_seconds)}, and isn't in the totals`;yield rt("error","silent",e.name,s,o)}let l=({about:s})=>t.some(a=>a.name===s&&!a.healthy)||n.some(a=>a.name===s&&a.problem),r=e.problems.filter(s=>!l(s));if(r.length>0){let s=`has ${r.length===1?"a problem":we(r.length,"problem")}`;yield rt("warning","host",e.name,s,{detail:r[0].text,...o})}}function*Bd({name:e,problem:t,canary_error:n,failed_requests:o=[]}){let l=nc(e);t&&(yield rt("error","handler",e,"has a problem",{detail:t,link:l})),n&&(yield rt("warning","canary",e,"had a canary that was rolled back",{detail:n,link:l}));let r=o.find(s=>!s.is_denied&&tc(s.at,Nd));if(r){let s=`had ${we(r.times,"request")} that failed`;yield rt("warning","requests",e,s,{detail:r.detail,link:l})}}function*Vd({tenant:e,host:t,detail:n,at:o}){if(!tc(o,Dd))return;let l=t?`${e} on ${t}`:e,r={command:Oe("status")};yield rt("warning","worker",l,"had a worker that failed",{detail:n,...r})}function*Ud({tenant:e,host:t,waits_for:n,advice:o}){let l=t?`${e} on ${t}`:e,r=`waits for ${n.replace("-"," ")}`;yield rt("warning","shortage",l,r,{detail:o,command:Oe("tenants")})}function*zd({groups:e,total:t}){let n=t-Et(e.map(l=>l.count)),o=l=>l.handler??l.destination;for(let l of new Set(e.map(o))){let r=e.filter(C=>o(C)===l),[{id:s,handler:a,cause:f}]=r,d=(n>0?"at least ":"")+Be(Et(r.map(C=>C.count))),$=r.length===1,[h,_]=Ut(a??"")?[Eo(a),`${d} that no handler got`]:[l,d],g=$?`has ${_}`:`has ${_}, most often`,y=ys($?se.list({group:s}):se.groups({handler:a}));yield rt("error",`dead letters of ${l}`,h,g,{detail:f,link:y})}if(n>0){let l=ys(se.groups());yield rt("error","dead letters","Smaller groups",`have ${Be(n)}`,{link:l})}}function*jd({name:e,depth:t,indexed:n}){if(t>n){let o=`has ${Be(t-n)} that the host hasn't read`;yield rt("warning","destination",e,o,{link:ys(se.groups())})}}function*Wd(e,t){if(Ao(e))return;let{name:n,condition:o,problem:l,waiting:r,healthy:s}=e,a=o==="running"?"has a problem":`is ${o}`,f=r>0?`, and ${we(r,"message waits","messages wait")}`:"",d={detail:l??Id.get(o)},$=_n(e).find(h=>t.has(h)&&xs(t.get(h)));if(Ss(e))d.resume=e;else if(o==="undeployed"&&$){let h=Ut(e.handler)?$:"its handler";d.detail=`${h} has no version yet`,d.command=Oe("deploy",{handler:$})}else Object.assign(d,ks(e));yield rt(s?"warning":"error","subscription",n,a+f,d)}function*Gd({name:e,needs_more_concurrency:t,concurrency_limited_by:n}){if(!t)return;yield rt("warning","concurrency",e,"has waiting messages, but processors are idle",{detail:`raise ${n??"its concurrency"} if the servers that its handler calls can take more load`,command:Oe("status",{subscription:e})})}function*qd(e){let{name:t,oldest_unfinished:n}=e;if(!n||n.age_seconds<Rd*60)return;let o=`has a message that is unfinished after ${cn(n.age_seconds)}`,l=n.key?`${n.id}, with the key ${n.key}`:n.id;yield rt("warning","unfinished",t,o,{detail:l,...ks(e)})}function*Yd(e,t){if(!t||!Ao(e))return;let{name:n,waiting:o}=e,[l,r]=[2,1].map(s=>t.waiting.at(-1-s*Ka));if(l!==null&&l<r&&r<o&&o-l>=Ja){let s=`${F(l)} about ${2*Ka} minutes ago`;yield rt("warning","backlog",n,"has a growing backlog",{detail:`${F(o)} messages wait, up from ${s}`,...ks(e)})}}function*Kd({name:e,waiting:t,is_destination:n}){if(!n){let o=`has ${we(t,"message")}, but no subscription reads this queue`;yield rt("warning","queue",e,o,{command:Oe("peek",{},[e])})}}var Jd=[{title:"Handler",kind:"main",cell:({name:e})=>u`<${un} name=${e} />`},{title:"State",cell:e=>u`<${Ts} handler=${e} />`},{title:"Version",cell:({digest:e})=>e?u`<${lt} digest=${e} />`:"\u2013"},{title:"Problem or last error",kind:"long",cell:e=>u`<${Zd} ...${e} />`}];function oc({status:{handlers:e}}){let t=s=>s.problem?2:s.canary_error||s.canary?1:0,n=e.toSorted((s,a)=>t(a)-t(s)),{rows:o,pager:l,search:r}=Kl(n,"handlers",s=>[s.name,s.digest]);return u`
    <${At} title="Handlers">${e.length>0&&u`<${Ln} ...${r} />`}<//>
    <div class="card">
      ${o.length>0?u`<${Ze}
              label="Handlers"
              columns=${Jd}
              rows=${o}
              rowKey=${s=>s.name}
            />`:e.length>0?u`<${Ve} title="No handler matches" />`:u`<${Ve} title="No handlers">
                The operator adds them to the configuration file.
              <//>`}
      ${l}
    </div>
  `}function Ts({handler:e}){let[t,n]=Qd(e);return u`<${zt} level=${t}>${n}<//>`}function Qd(e){return e.problem?["error","has a problem"]:e.compiling?["info","compiling"]:e.canary?["info",`canary at ${e.canary.percent}%`]:e.canary_error?["warning","canary rolled back"]:xs(e)?["warning","no version yet"]:["info","loaded"]}function Zd({problem:e,canary_error:t,last_error:n}){let o=e??t;return o?u`<${O} value=${o} max=${200} />`:n?u`<${O} value=${n.detail} max=${200} />
    <div class="secondary"><${ot} value=${n.at} /></div>`:u`<span class="muted">none</span>`}var Xd=1e3,lc=200,ep=2e3,tp=5,np=[{title:"Error",kind:"main long",cell:e=>u`<${O} value=${e.detail} max=${600} />`},{title:"Fault",cell:e=>u`<${O} value=${e.fault} />`},{title:"Times",kind:"number",cell:e=>u`<${Mt} value=${e.times} />`},{title:"Last",cell:e=>u`<${ot} value=${e.at} />`}];function rc({handler:{name:e,last_error:t}}){let n=`${Mn(e)}/logs`,o=Re(n,{load:(r,s)=>op(n,r,s)}),l=lp(o.data?.lines??[],t);return u`
    ${l.length>0&&u`<${Me} title="Last errors">
        <${Ze}
          label="Last errors"
          columns=${np}
          rows=${l}
          rowKey=${r=>r.detail}
        />
      <//>`}
    <${rp} name=${e} log=${o} />
  `}async function op(e,t,n={lines:[],total:0}){let o=await Bt(Ct(e,{after:n.next}),t);if(o.lines.length===0)return{...n,next:o.next};let l=`${we(o.skipped,"line")} skipped: too many to show`,s=[...o.skipped>0?[{at:o.lines[0].at,level:"warn",text:l}]:[],...o.lines].map((f,d)=>({...f,key:n.total+d}));return{lines:[...n.lines,...s].slice(-Xd),next:o.next,total:n.total+s.length}}function lp(e,t){let n=new Map;for(let{fault:o,text:l,at:r}of e.filter(s=>s.fault))n.set(l,{fault:o,detail:l,at:r,times:(n.get(l)?.times??0)+1});return t&&!(n.get(t.detail)?.times>t.times)&&n.set(t.detail,t),[...n.values()].sort((o,l)=>l.at.localeCompare(o.at)).slice(0,tp)}function rp({name:e,log:t}){let[n,o]=q(""),[l,r]=q(null),a=u`
    <${Ln} label="Search logs" value=${n} onInput=${o} />
    <${Z} kind="small" onClick=${()=>r(l?null:t.data?.lines)}>${l?"Follow":"Stop following"}<//>
  `;return u`<${Me} title="Logs" tools=${a}>
    <${wt} result=${t} what="the logs">
      ${({lines:f})=>u`<${sp} lines=${l??f} query=${n} />`}
    <//>
    <div class="card-footer">
      <${it} text=${Oe("logs",{handler:e,follow:!0})} />
    </div>
  <//>`}function sp({lines:e,query:t}){let n=mt(),o=mt(!0),l=$n(()=>{let s=t.toLowerCase(),a=({level:f,text:d,version:$,message_id:h,host:_})=>[f,d,$,h,_].some(g=>g?.toLowerCase().includes(s));return e.filter(a).slice(-lc).map(f=>u`<${ip} key=${f.key} line=${f} />`)},[e,t]);nt(()=>{o.current&&n.current?.scrollTo(0,n.current.scrollHeight)},[l]);let r=({target:s})=>{o.current=s.scrollHeight-s.scrollTop-s.clientHeight<8};return e.length===0?u`<${Ve} title="No lines yet">New ones take a second or two.<//>`:l.length===0?u`<${Ve} title="No line matches" />`:u`<div
    class="log"
    ref=${n}
    onScroll=${r}
    tabindex="0"
    role="log"
    aria-live="off"
    aria-label="Log lines"
  >
    ${l.length===lc&&u`<p class="muted">The search also finds earlier lines.</p>`}
    ${l}
  </div>`}function ip({line:{at:e,level:t,text:n,fault:o,context:l,version:r,message_id:s,host:a,backtrace:f=[]}}){let $=[(o?`handler failed (${o}): `:l?`${l}: `:"")+n,...f.map(_=>`    ${_}`)].join(`
`),h=[a,s&&`message ${s}`].filter(Boolean).join(", ");return u`<div class="line" data-level=${t} title=${h}>
    <${ot} value=${e} />
    <span class="level">${t}</span>
    <span class="muted">${Jn(r??"")}</span>
    <span class="text"><${O} value=${$} max=${ep} /></span>
  </div>`}var ap="uplot",cp="u-hz",up="u-vt",fp="u-title",dp="u-wrap",pp="u-under",mp="u-over",hp="u-axis",oo="u-off",$p="u-select",gp="u-cursor-x",_p="u-cursor-y",vp="u-cursor-pt",wp="u-legend",yp="u-live",bp="u-inline",Sp="u-series",xp="u-marker",sc="u-label",kp="u-value",cl="width",ul="height";var ic="bottom",Lo="left",Cs="right",js="#000",ac=js+"0",Es="mousemove",cc="mousedown",Ms="mouseup",uc="mouseenter",fc="mouseleave",dc="dblclick",Tp="resize",Cp="scroll",pc="change",sr="dppxchange",Ws="--",Ho=typeof window<"u",Ns=Ho?document:null,Do=Ho?window:null,Ep=Ho?navigator:null,fe,nr;function Rs(){let e=devicePixelRatio;fe!=e&&(fe=e,nr&&Is(pc,nr,Rs),nr=matchMedia(`(min-resolution: ${fe-.001}dppx) and (max-resolution: ${fe+.001}dppx)`),lo(pc,nr,Rs),Do.dispatchEvent(new CustomEvent(sr)))}function Lt(e,t){if(t!=null){let n=e.classList;!n.contains(t)&&n.add(t)}}function Os(e,t){let n=e.classList;n.contains(t)&&n.remove(t)}function ke(e,t,n){e.style[t]=n+"px"}function Zt(e,t,n,o){let l=Ns.createElement(e);return t!=null&&Lt(l,t),n?.insertBefore(l,o),l}function Wt(e,t){return Zt("div",e,t)}var mc=new WeakMap;function dn(e,t,n,o,l){let r="translate("+t+"px,"+n+"px)",s=mc.get(e);r!=s&&(e.style.transform=r,mc.set(e,r),t<0||n<0||t>o||n>l?Lt(e,oo):Os(e,oo))}var hc=new WeakMap;function $c(e,t,n){let o=t+n,l=hc.get(e);o!=l&&(hc.set(e,o),e.style.background=t,e.style.borderColor=n)}var gc=new WeakMap;function _c(e,t,n,o){let l=t+""+n,r=gc.get(e);l!=r&&(gc.set(e,l),e.style.height=n+"px",e.style.width=t+"px",e.style.marginLeft=o?-t/2+"px":0,e.style.marginTop=o?-n/2+"px":0)}var Gs={passive:!0},Mp={...Gs,capture:!0};function lo(e,t,n,o){t.addEventListener(e,n,o?Mp:Gs)}function Is(e,t,n,o){t.removeEventListener(e,n,Gs)}Ho&&Rs();function Xt(e,t,n,o){let l;n=n||0,o=o||t.length-1;let r=o<=2147483647;for(;o-n>1;)l=r?n+o>>1:Pt((n+o)/2),t[l]<e?n=l:o=l;return e-t[n]<=t[o]-e?n:o}function Gc(e){return(n,o,l)=>{let r=-1,s=-1;for(let a=o;a<=l;a++)if(e(n[a])){r=a;break}for(let a=l;a>=o;a--)if(e(n[a])){s=a;break}return[r,s]}}var qc=e=>e!=null,Yc=e=>e!=null&&e>0,cr=Gc(qc),Ap=Gc(Yc);function Lp(e,t,n,o=0,l=!1){let r=l?Ap:cr,s=l?Yc:qc;[t,n]=r(e,t,n);let a=e[t],f=e[t];if(t>-1)if(o==1)a=e[t],f=e[n];else if(o==-1)a=e[n],f=e[t];else for(let d=t;d<=n;d++){let $=e[d];s($)&&($<a?a=$:$>f&&(f=$))}return[a??ge,f??-ge]}function ur(e,t,n,o){let l=yc(e),r=yc(t);e==t&&(l==-1?(e*=n,t/=n):(e/=n,t*=n));let s=n==10?wn:Kc,a=l==1?Pt:Gt,f=r==1?Gt:Pt,d=a(s(ze(e))),$=f(s(ze(t))),h=No(n,d),_=No(n,$);return n==10&&(d<0&&(h=_e(h,-d)),$<0&&(_=_e(_,-$))),o||n==2?(e=h*l,t=_*r):(e=Xc(e,h),t=fr(t,_)),[e,t]}function qs(e,t,n,o){let l=ur(e,t,n,o);return e==0&&(l[0]=0),t==0&&(l[1]=0),l}var Ys=.1,vc={mode:3,pad:Ys},dl={pad:0,soft:null,mode:0},Pp={min:dl,max:dl};function ir(e,t,n,o){return dr(n)?wc(e,t,n):(dl.pad=n,dl.soft=o?0:null,dl.mode=o?3:0,wc(e,t,Pp))}function ce(e,t){return e??t}function Dp(e,t,n){for(t=ce(t,0),n=ce(n,e.length-1);t<=n;){if(e[t]!=null)return!0;t++}return!1}function wc(e,t,n){let o=n.min,l=n.max,r=ce(o.pad,0),s=ce(l.pad,0),a=ce(o.hard,-ge),f=ce(l.hard,ge),d=ce(o.soft,ge),$=ce(l.soft,-ge),h=ce(o.mode,0),_=ce(l.mode,0),g=t-e,y=wn(g),C=ht(ze(e),ze(t)),T=wn(C),L=ze(T-y);(g<1e-24||L>10)&&(g=0,(e==0||t==0)&&(g=1e-24,h==2&&d!=ge&&(r=0),_==2&&$!=-ge&&(s=0)));let b=g||C||1e3,A=wn(b),x=No(10,Pt(A)),Q=b*(g==0?e==0?.1:1:r),I=_e(Xc(e-Q,x/10),24),X=e>=d&&(h==1||h==3&&I<=d||h==2&&I>=d)?d:ge,W=ht(a,I<X&&e>=X?X:en(X,I)),te=b*(g==0?t==0?.1:1:s),j=_e(fr(t+te,x/10),24),M=t<=$&&(_==1||_==3&&j>=$||_==2&&j<=$)?$:-ge,G=en(f,j>M&&t<=M?M:ht(M,j));return W==G&&W==0&&(G=100),[W,G]}var Np=new Intl.NumberFormat(Ho?Ep.language:"en-US"),Ks=e=>Np.format(e),Dt=Math,rr=Dt.PI,ze=Dt.abs,Pt=Dt.floor,Ue=Dt.round,Gt=Dt.ceil,en=Dt.min,ht=Dt.max,No=Dt.pow,yc=Dt.sign,wn=Dt.log10,Kc=Dt.log2,Rp=(e,t=1)=>Dt.sinh(e)*t,As=(e,t=1)=>Dt.asinh(e/t),ge=1/0;function bc(e){return(wn((e^e>>31)-(e>>31))|0)+1}function Hs(e,t,n){return en(ht(e,t),n)}function Jc(e){return typeof e=="function"}function le(e){return Jc(e)?e:()=>e}var Op=()=>{},Qc=e=>e,Zc=(e,t)=>t,Ip=e=>null,Sc=e=>!0,xc=(e,t)=>e==t,Hp=/\.\d*?(?=9{6,}|0{6,})/gm,ro=e=>{if(tu(e)||Dn.has(e))return e;let t=`${e}`,n=t.match(Hp);if(n==null)return e;let o=n[0].length-1;if(t.indexOf("e-")!=-1){let[l,r]=t.split("e");return+`${ro(l)}e${r}`}return _e(e,o)};function to(e,t){return ro(_e(ro(e/t))*t)}function fr(e,t){return ro(Gt(ro(e/t))*t)}function Xc(e,t){return ro(Pt(ro(e/t))*t)}function _e(e,t=0){if(tu(e))return e;let n=10**t,o=e*n*(1+Number.EPSILON);return Ue(o)/n}var Dn=new Map;function eu(e){return((""+e).split(".")[1]||"").length}function ml(e,t,n,o){let l=[],r=o.map(eu);for(let s=t;s<n;s++){let a=ze(s),f=_e(No(e,s),a);for(let d=0;d<o.length;d++){let $=e==10?+`${o[d]}e${s}`:o[d]*f,h=(s>=0?0:a)+(s>=r[d]?0:r[d]),_=e==10?$:_e($,h);l.push(_),Dn.set(_,h)}}return l}var pl={},Js=[],Ro=[null,null],Pn=Array.isArray,tu=Number.isInteger,Fp=e=>e===void 0;function kc(e){return typeof e=="string"}function dr(e){let t=!1;if(e!=null){let n=e.constructor;t=n==null||n==Object}return t}function Bp(e){return e!=null&&typeof e=="object"}var Vp=Object.getPrototypeOf(Uint8Array),nu="__proto__";function Oo(e,t=dr){let n;if(Pn(e)){let o=e.find(l=>l!=null);if(Pn(o)||t(o)){n=Array(e.length);for(let l=0;l<e.length;l++)n[l]=Oo(e[l],t)}else n=e.slice()}else if(e instanceof Vp)n=e.slice();else if(t(e)){n={};for(let o in e)o!=nu&&(n[o]=Oo(e[o],t))}else n=e;return n}function Ie(e){let t=arguments;for(let n=1;n<t.length;n++){let o=t[n];for(let l in o)l!=nu&&(dr(e[l])?Ie(e[l],Oo(o[l])):e[l]=Oo(o[l]))}return e}var Up=0,zp=1,jp=2;function Wp(e,t,n){for(let o=0,l,r=-1;o<t.length;o++){let s=t[o];if(s>r){for(l=s-1;l>=0&&e[l]==null;)e[l--]=null;for(l=s+1;l<n&&e[l]==null;)e[r=l++]=null}}}function Gp(e,t){if(Kp(e)){let s=e[0].slice();for(let a=1;a<e.length;a++)s.push(...e[a].slice(1));return Jp(s[0])||(s=Yp(s)),s}let n=new Set;for(let s=0;s<e.length;s++){let f=e[s][0],d=f.length;for(let $=0;$<d;$++)n.add(f[$])}let o=[Array.from(n).sort((s,a)=>s-a)],l=o[0].length,r=new Map;for(let s=0;s<l;s++)r.set(o[0][s],s);for(let s=0;s<e.length;s++){let a=e[s],f=a[0];for(let d=1;d<a.length;d++){let $=a[d],h=Array(l).fill(void 0),_=t?t[s][d]:zp,g=[];for(let y=0;y<$.length;y++){let C=$[y],T=r.get(f[y]);C===null?_!=Up&&(h[T]=C,_==jp&&g.push(T)):h[T]=C}Wp(h,g,l),o.push(h)}}return o}var qp=typeof queueMicrotask>"u"?e=>Promise.resolve().then(e):queueMicrotask;function Yp(e){let t=e[0],n=t.length,o=Array(n);for(let r=0;r<o.length;r++)o[r]=r;o.sort((r,s)=>t[r]-t[s]);let l=[];for(let r=0;r<e.length;r++){let s=e[r],a=Array(n);for(let f=0;f<n;f++)a[f]=s[o[f]];l.push(a)}return l}function Kp(e){let t=e[0][0],n=t.length;for(let o=1;o<e.length;o++){let l=e[o][0];if(l.length!=n)return!1;if(l!=t){for(let r=0;r<n;r++)if(l[r]!=t[r])return!1}}return!0}function Jp(e,t=100){let n=e.length;if(n<=1)return!0;let o=0,l=n-1;for(;o<=l&&e[o]==null;)o++;for(;l>=o&&e[l]==null;)l--;if(l<=o)return!0;let r=ht(1,Pt((l-o+1)/t));for(let s=e[o],a=o+r;a<=l;a+=r){let f=e[a];if(f!=null){if(f<=s)return!1;s=f}}return!0}var ou=["January","February","March","April","May","June","July","August","September","October","November","December"],lu=["Sunday","Monday","Tuesday","Wednesday","Thursday","Friday","Saturday"];function ru(e){return e.slice(0,3)}var Qp=lu.map(ru),Zp=ou.map(ru),Xp={MMMM:ou,MMM:Zp,WWWW:lu,WWW:Qp};function al(e){return(e<10?"0":"")+e}function em(e){return(e<10?"00":e<100?"0":"")+e}var tm={YYYY:e=>e.getFullYear(),YY:e=>(e.getFullYear()+"").slice(2),MMMM:(e,t)=>t.MMMM[e.getMonth()],MMM:(e,t)=>t.MMM[e.getMonth()],MM:e=>al(e.getMonth()+1),M:e=>e.getMonth()+1,DD:e=>al(e.getDate()),D:e=>e.getDate(),WWWW:(e,t)=>t.WWWW[e.getDay()],WWW:(e,t)=>t.WWW[e.getDay()],HH:e=>al(e.getHours()),H:e=>e.getHours(),h:e=>{let t=e.getHours();return t==0?12:t>12?t-12:t},AA:e=>e.getHours()>=12?"PM":"AM",aa:e=>e.getHours()>=12?"pm":"am",a:e=>e.getHours()>=12?"p":"a",mm:e=>al(e.getMinutes()),m:e=>e.getMinutes(),ss:e=>al(e.getSeconds()),s:e=>e.getSeconds(),fff:e=>em(e.getMilliseconds())};function Qs(e,t){t=t||Xp;let n=[],o=/\{([a-z]+)\}|[^{]+/gi,l;for(;l=o.exec(e);)n.push(l[0][0]=="{"?tm[l[1]]:l[0]);return r=>{let s="";for(let a=0;a<n.length;a++)s+=typeof n[a]=="string"?n[a]:n[a](r,t);return s}}var nm=new Intl.DateTimeFormat().resolvedOptions().timeZone;function om(e,t){let n;return t=="UTC"||t=="Etc/UTC"?n=new Date(+e+e.getTimezoneOffset()*6e4):t==nm?n=e:(n=new Date(e.toLocaleString("en-US",{timeZone:t})),n.setMilliseconds(e.getMilliseconds())),n}var su=e=>e%1==0,ar=[1,2,2.5,5],lm=ml(10,-32,0,ar),iu=ml(10,0,32,ar),rm=iu.filter(su),no=lm.concat(iu),Zs=`
`,au="{YYYY}",Tc=Zs+au,cu="{M}/{D}",fl=Zs+cu,or=fl+"/{YY}",uu="{aa}",sm="{h}:{mm}",Po=sm+uu,Cc=Zs+Po,Ec=":{ss}",pe=null;function fu(e){let t=e*1e3,n=t*60,o=n*60,l=o*24,r=l*30,s=l*365,f=(e==1?ml(10,0,3,ar).filter(su):ml(10,-3,0,ar)).concat([t,t*5,t*10,t*15,t*30,n,n*5,n*10,n*15,n*30,o,o*2,o*3,o*4,o*6,o*8,o*12,l,l*2,l*3,l*4,l*5,l*6,l*7,l*8,l*9,l*10,l*15,r,r*2,r*3,r*4,r*6,s,s*2,s*5,s*10,s*25,s*50,s*100]),d=[[s,au,pe,pe,pe,pe,pe,pe,1],[l*28,"{MMM}",Tc,pe,pe,pe,pe,pe,1],[l,cu,Tc,pe,pe,pe,pe,pe,1],[o,"{h}"+uu,or,pe,fl,pe,pe,pe,1],[n,Po,or,pe,fl,pe,pe,pe,1],[t,Ec,or+" "+Po,pe,fl+" "+Po,pe,Cc,pe,1],[e,Ec+".{fff}",or+" "+Po,pe,fl+" "+Po,pe,Cc,pe,1]];function $(h){return(_,g,y,C,T,L)=>{let b=[],A=T>=s,x=T>=r&&T<s,Q=h(y),I=_e(Q*e,3),X=Ls(Q.getFullYear(),A?0:Q.getMonth(),x||A?1:Q.getDate()),W=_e(X*e,3);if(x||A){let te=x?T/r:0,j=A?T/s:0,M=I==W?I:_e(Ls(X.getFullYear()+j,X.getMonth()+te,1)*e,3),G=new Date(Ue(M/e)),D=G.getFullYear(),K=G.getMonth();for(let z=0;M<=C;z++){let re=Ls(D+j*z,K+te*z,1),U=re-h(_e(re*e,3));M=_e((+re+U)*e,3),M<=C&&b.push(M)}}else{let te=T>=l?l:T,j=Pt(y)-Pt(I),M=W+j+fr(I-W,te);b.push(M);let G=h(M),D=G.getHours()+G.getMinutes()/n+G.getSeconds()/o,K=T/o,z=_.axes[g]._space,re=L/z;for(;M=_e(M+T,e==1?0:3),!(M>C);)if(K>1){let U=Pt(_e(D+K,6))%24,ie=h(M).getHours()-U;ie>1&&(ie=-1),M-=ie*o,D=(D+K)%24;let me=b[b.length-1];_e((M-me)/T,3)*re>=.7&&b.push(M)}else b.push(M)}return b}}return[f,d,$]}var[im,am,cm]=fu(1),[um,fm,dm]=fu(.001);ml(2,-53,53,[1]);function Mc(e,t){return e.map(n=>n.map((o,l)=>l==0||l==8||o==null?o:t(l==1||n[8]==0?o:n[1]+o)))}function Ac(e,t){return(n,o,l,r,s)=>{let a=t.find(y=>s>=y[0])||t[t.length-1],f,d,$,h,_,g;return o.map(y=>{let C=e(y),T=C.getFullYear(),L=C.getMonth(),b=C.getDate(),A=C.getHours(),x=C.getMinutes(),Q=C.getSeconds(),I=T!=f&&a[2]||L!=d&&a[3]||b!=$&&a[4]||A!=h&&a[5]||x!=_&&a[6]||Q!=g&&a[7]||a[1];return f=T,d=L,$=b,h=A,_=x,g=Q,I(C)})}}function pm(e,t){let n=Qs(t);return(o,l,r,s,a)=>l.map(f=>n(e(f)))}function Ls(e,t,n){return new Date(e,t,n)}function Lc(e,t){return t(e)}var mm="{YYYY}-{MM}-{DD} {h}:{mm}{aa}";function Pc(e,t){return(n,o,l,r)=>r==null?Ws:t(e(o))}function hm(e,t){let n=e.series[t];return n.width?n.stroke(e,t):n.points.width?n.points.stroke(e,t):null}function $m(e,t){return e.series[t].fill(e,t)}var gm={show:!0,live:!0,isolate:!1,mount:Op,markers:{show:!0,width:2,stroke:hm,fill:$m,dash:"solid"},idx:null,idxs:null,values:[]};function _m(e,t){let n=e.cursor.points,o=Wt(),l=n.size(e,t);ke(o,cl,l),ke(o,ul,l);let r=l/-2;ke(o,"marginLeft",r),ke(o,"marginTop",r);let s=n.width(e,t,l);return s&&ke(o,"borderWidth",s),o}function vm(e,t){let n=e.series[t].points;return n._fill||n._stroke}function wm(e,t){let n=e.series[t].points;return n._stroke||n._fill}function ym(e,t){return e.series[t].points.size}var Ps=[0,0];function bm(e,t,n){return Ps[0]=t,Ps[1]=n,Ps}function lr(e,t,n,o=!0){return l=>{l.button==0&&(!o||l.target==t)&&n(l)}}function Ds(e,t,n,o=!0){return l=>{(!o||l.target==t)&&n(l)}}var Sm={show:!0,x:!0,y:!0,lock:!1,move:bm,points:{one:!1,show:_m,size:ym,width:0,stroke:wm,fill:vm},bind:{mousedown:lr,mouseup:lr,click:lr,dblclick:lr,mousemove:Ds,mouseleave:Ds,mouseenter:Ds},drag:{setScale:!0,x:!0,y:!1,dist:0,uni:null,click:(e,t)=>{t.stopPropagation(),t.stopImmediatePropagation()},_x:!1,_y:!1},focus:{dist:(e,t,n,o,l)=>o-l,prox:-1,bias:0},hover:{skip:[void 0],prox:null,bias:0},left:-10,top:-10,idx:null,dataIdx:null,idxs:null,event:null},du={show:!0,stroke:"rgba(0,0,0,0.07)",width:2},Xs=Ie({},du,{filter:Zc}),pu=Ie({},Xs,{size:10}),mu=Ie({},du,{show:!1}),ei='12px system-ui, -apple-system, "Segoe UI", Roboto, "Helvetica Neue", Arial, "Noto Sans", sans-serif, "Apple Color Emoji", "Segoe UI Emoji", "Segoe UI Symbol", "Noto Color Emoji"',hu="bold "+ei,$u=1.5,Dc={show:!0,scale:"x",stroke:js,space:50,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:hu,side:2,grid:Xs,ticks:pu,border:mu,font:ei,lineGap:$u,rotate:0},xm="Value",km="Time",Nc={show:!0,scale:"x",auto:!1,sorted:1,min:ge,max:-ge,idxs:[]};function Tm(e,t,n,o,l){return t.map(r=>r==null?"":Ks(r))}function Cm(e,t,n,o,l,r,s){let a=[],f=Dn.get(l)||0;n=s?n:_e(fr(n,l),f);for(let d=n;d<=o;d=_e(d+l,f))a.push(Object.is(d,-0)?0:d);return a}function Fs(e,t,n,o,l,r,s){let a=[],f=e.scales[e.axes[t].scale].log,d=f==10?wn:Kc,$=Pt(d(n));l=No(f,$),f==10&&(l=no[Xt(l,no)]);let h=n,_=l*f;f==10&&(_=no[Xt(_,no)]);do a.push(h),h=h+l,f==10&&!Dn.has(h)&&(h=_e(h,Dn.get(l))),h>=_&&(l=h,_=l*f,f==10&&(_=no[Xt(_,no)]));while(h<=o);return a}function Em(e,t,n,o,l,r,s){let f=e.scales[e.axes[t].scale].asinh,d=o>f?Fs(e,t,ht(f,n),o,l):[f],$=o>=0&&n<=0?[0]:[];return(n<-f?Fs(e,t,ht(f,-o),-n,l):[f]).reverse().map(_=>-_).concat($,d)}var gu=/./,Mm=/[12357]/,Am=/[125]/,Rc=/1/,Bs=(e,t,n,o)=>e.map((l,r)=>t==4&&l==0||r%o==0&&n.test(l.toExponential()[l<0?1:0])?l:null);function Lm(e,t,n,o,l){let r=e.axes[n],s=r.scale,a=e.scales[s],f=e.valToPos,d=r._space,$=f(10,s),h=f(9,s)-$>=d?gu:f(7,s)-$>=d?Mm:f(5,s)-$>=d?Am:Rc;if(h==Rc){let _=ze(f(1,s)-$);if(_<d)return Bs(t.slice().reverse(),a.distr,h,Gt(d/_)).reverse()}return Bs(t,a.distr,h,1)}function Pm(e,t,n,o,l){let r=e.axes[n],s=r.scale,a=r._space,f=e.valToPos,d=ze(f(1,s)-f(2,s));return d<a?Bs(t.slice().reverse(),3,gu,Gt(a/d)).reverse():t}function Dm(e,t,n,o){return o==null?Ws:t==null?"":Ks(t)}var Oc={show:!0,scale:"y",stroke:js,space:30,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:hu,side:3,grid:Xs,ticks:pu,border:mu,font:ei,lineGap:$u,rotate:0};function Nm(e,t){let n=3+(e||1)*2;return _e(n*t,3)}function Rm(e,t){let{scale:n,idxs:o}=e.series[0],l=e._data[0],r=e.valToPos(l[o[0]],n,!0),s=e.valToPos(l[o[1]],n,!0),a=ze(s-r),f=e.series[t],d=a/(f.points.space*fe);return o[1]-o[0]<=d}var Ic={scale:null,auto:!0,sorted:0,min:ge,max:-ge},_u=(e,t,n,o,l)=>l,Hc={show:!0,auto:!0,sorted:0,gaps:_u,alpha:1,facets:[Ie({},Ic,{scale:"x"}),Ie({},Ic,{scale:"y"})]},Fc={scale:"y",auto:!0,sorted:0,show:!0,spanGaps:!1,gaps:_u,alpha:1,points:{show:Rm,filter:null},values:null,min:ge,max:-ge,idxs:[],path:null,clip:null};function Om(e,t,n,o,l){return n/10}var vu={time:!0,auto:!0,distr:1,log:10,asinh:1,min:null,max:null,dir:1,ori:0},Im=Ie({},vu,{time:!1,ori:1}),Bc={};function wu(e,t){let n=Bc[e];return n||(n={key:e,plots:[],sub(o){n.plots.push(o)},unsub(o){n.plots=n.plots.filter(l=>l!=o)},pub(o,l,r,s,a,f,d){for(let $=0;$<n.plots.length;$++)n.plots[$]!=l&&n.plots[$].pub(o,l,r,s,a,f,d)}},e!=null&&(Bc[e]=n)),n}var Io=1,Vs=2;function so(e,t,n){let o=e.mode,l=e.series[t],r=o==2?e._data[t]:e._data,s=e.scales,a=e.bbox,f=r[0],d=o==2?r[1]:r[t],$=o==2?s[l.facets[0].scale]:s[e.series[0].scale],h=o==2?s[l.facets[1].scale]:s[l.scale],_=a.left,g=a.top,y=a.width,C=a.height,T=e.valToPosH,L=e.valToPosV;return $.ori==0?n(l,f,d,$,h,T,L,_,g,y,C,mr,Fo,$r,bu,xu):n(l,f,d,$,h,L,T,g,_,C,y,hr,Bo,oi,Su,ku)}function ti(e,t){let n=0,o=0,l=ce(e.bands,Js);for(let r=0;r<l.length;r++){let s=l[r];s.series[0]==t?n=s.dir:s.series[1]==t&&(s.dir==1?o|=1:o|=2)}return[n,o==1?-1:o==2?1:o==3?2:0]}function Hm(e,t,n,o,l){let r=e.mode,s=e.series[t],a=r==2?s.facets[1].scale:s.scale,f=e.scales[a];return l==-1?f.min:l==1?f.max:f.distr==3?f.dir==1?f.min:f.max:0}function yn(e,t,n,o,l,r){return so(e,t,(s,a,f,d,$,h,_,g,y,C,T)=>{let L=s.pxRound,b=d.dir*(d.ori==0?1:-1),A=d.ori==0?Fo:Bo,x,Q;b==1?(x=n,Q=o):(x=o,Q=n);let I=L(h(a[x],d,C,g)),X=L(_(f[x],$,T,y)),W=L(h(a[Q],d,C,g)),te=L(_(r==1?$.max:$.min,$,T,y)),j=new Path2D(l);return A(j,W,te),A(j,I,te),A(j,I,X),j})}function pr(e,t,n,o,l,r){let s=null;if(e.length>0){s=new Path2D;let a=t==0?$r:oi,f=n;for(let h=0;h<e.length;h++){let _=e[h];if(_[1]>_[0]){let g=_[0]-f;g>0&&a(s,f,o,g,o+r),f=_[1]}}let d=n+l-f,$=10;d>0&&a(s,f,o-$/2,d,o+r+$)}return s}function Fm(e,t,n){let o=e[e.length-1];o&&o[0]==t?o[1]=n:e.push([t,n])}function ni(e,t,n,o,l,r,s){let a=[],f=e.length;for(let d=l==1?n:o;d>=n&&d<=o;d+=l)if(t[d]===null){let h=d,_=d;if(l==1)for(;++d<=o&&t[d]===null;)_=d;else for(;--d>=n&&t[d]===null;)_=d;let g=r(e[h]),y=_==h?g:r(e[_]),C=h-l;g=s<=0&&C>=0&&C<f?r(e[C]):g;let L=_+l;y=s>=0&&L>=0&&L<f?r(e[L]):y,y>=g&&a.push([g,y])}return a}function Vc(e){return e==0?Qc:e==1?Ue:t=>to(t,e)}function yu(e){let t=e==0?mr:hr,n=e==0?(l,r,s,a,f,d)=>{l.arcTo(r,s,a,f,d)}:(l,r,s,a,f,d)=>{l.arcTo(s,r,f,a,d)},o=e==0?(l,r,s,a,f)=>{l.rect(r,s,a,f)}:(l,r,s,a,f)=>{l.rect(s,r,f,a)};return(l,r,s,a,f,d=0,$=0)=>{d==0&&$==0?o(l,r,s,a,f):(d=en(d,a/2,f/2),$=en($,a/2,f/2),t(l,r+d,s),n(l,r+a,s,r+a,s+f,d),n(l,r+a,s+f,r,s+f,$),n(l,r,s+f,r,s,$),n(l,r,s,r+a,s,d),l.closePath())}}var mr=(e,t,n)=>{e.moveTo(t,n)},hr=(e,t,n)=>{e.moveTo(n,t)},Fo=(e,t,n)=>{e.lineTo(t,n)},Bo=(e,t,n)=>{e.lineTo(n,t)},$r=yu(0),oi=yu(1),bu=(e,t,n,o,l,r)=>{e.arc(t,n,o,l,r)},Su=(e,t,n,o,l,r)=>{e.arc(n,t,o,l,r)},xu=(e,t,n,o,l,r,s)=>{e.bezierCurveTo(t,n,o,l,r,s)},ku=(e,t,n,o,l,r,s)=>{e.bezierCurveTo(n,t,l,o,s,r)};function Tu(e){return(t,n,o,l,r)=>so(t,n,(s,a,f,d,$,h,_,g,y,C,T)=>{let{pxRound:L,points:b}=s,A,x;d.ori==0?(A=mr,x=bu):(A=hr,x=Su);let Q=_e(b.width*fe,3),I=(b.size-b.width)/2*fe,X=_e(I*2,3),W=new Path2D,te=new Path2D,{left:j,top:M,width:G,height:D}=t.bbox;$r(te,j-X,M-X,G+X*2,D+X*2);let K=z=>{if(f[z]!=null){let re=L(h(a[z],d,C,g)),U=L(_(f[z],$,T,y));A(W,re+I,U),x(W,re,U,I,0,rr*2)}};if(r)r.forEach(K);else for(let z=o;z<=l;z++)K(z);return{stroke:Q>0?W:null,fill:W,clip:te,flags:Io|Vs}})}function Cu(e){return(t,n,o,l,r,s)=>{o!=l&&(r!=o&&s!=o&&e(t,n,o),r!=l&&s!=l&&e(t,n,l),e(t,n,s))}}var Bm=Cu(Fo),Vm=Cu(Bo);function Eu(e){let t=ce(e?.alignGaps,0);return(n,o,l,r)=>so(n,o,(s,a,f,d,$,h,_,g,y,C,T)=>{[l,r]=cr(f,l,r);let L=s.pxRound,b=D=>L(h(D,d,C,g)),A=D=>L(_(D,$,T,y)),x,Q;d.ori==0?(x=Fo,Q=Bm):(x=Bo,Q=Vm);let I=d.dir*(d.ori==0?1:-1),X={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:Io},W=X.stroke,te=!1;if(r-l>=C*4){let D=B=>n.posToVal(B,d.key,!0),K=null,z=null,re,U,$t,Te=b(a[I==1?l:r]),ie=b(a[l]),me=b(a[r]),ne=D(I==1?ie+1:me-1);for(let B=I==1?l:r;B>=l&&B<=r;B+=I){let He=a[B],Ce=(I==1?He<ne:He>ne)?Te:b(He),de=f[B];Ce==Te?de!=null?(U=de,K==null?(x(W,Ce,A(U)),re=K=z=U):U<K?K=U:U>z&&(z=U)):de===null&&(te=!0):(K!=null&&Q(W,Te,A(K),A(z),A(re),A(U)),de!=null?(U=de,x(W,Ce,A(U)),K=z=re=U):(K=z=null,de===null&&(te=!0)),Te=Ce,ne=D(Te+I))}K!=null&&K!=z&&$t!=Te&&Q(W,Te,A(K),A(z),A(re),A(U))}else for(let D=I==1?l:r;D>=l&&D<=r;D+=I){let K=f[D];K===null?te=!0:K!=null&&x(W,b(a[D]),A(K))}let[M,G]=ti(n,o);if(s.fill!=null||M!=0){let D=X.fill=new Path2D(W),K=s.fillTo(n,o,s.min,s.max,M),z=A(K),re=b(a[l]),U=b(a[r]);I==-1&&([U,re]=[re,U]),x(D,U,z),x(D,re,z)}if(!s.spanGaps){let D=[];te&&D.push(...ni(a,f,l,r,I,b,t)),X.gaps=D=s.gaps(n,o,l,r,D),X.clip=pr(D,d.ori,g,y,C,T)}return G!=0&&(X.band=G==2?[yn(n,o,l,r,W,-1),yn(n,o,l,r,W,1)]:yn(n,o,l,r,W,G)),X})}function Um(e){let t=ce(e.align,1),n=ce(e.ascDesc,!1),o=ce(e.alignGaps,0),l=ce(e.extend,!1);return(r,s,a,f)=>so(r,s,(d,$,h,_,g,y,C,T,L,b,A)=>{[a,f]=cr(h,a,f);let x=d.pxRound,{left:Q,width:I}=r.bbox,X=ie=>x(y(ie,_,b,T)),W=ie=>x(C(ie,g,A,L)),te=_.ori==0?Fo:Bo,j={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:Io},M=j.stroke,G=_.dir*(_.ori==0?1:-1),D=W(h[G==1?a:f]),K=X($[G==1?a:f]),z=K,re=K;l&&t==-1&&(re=Q,te(M,re,D)),te(M,K,D);for(let ie=G==1?a:f;ie>=a&&ie<=f;ie+=G){let me=h[ie];if(me==null)continue;let ne=X($[ie]),B=W(me);t==1?te(M,ne,D):te(M,z,B),te(M,ne,B),D=B,z=ne}let U=z;l&&t==1&&(U=Q+I,te(M,U,D));let[$t,Te]=ti(r,s);if(d.fill!=null||$t!=0){let ie=j.fill=new Path2D(M),me=d.fillTo(r,s,d.min,d.max,$t),ne=W(me);te(ie,U,ne),te(ie,re,ne)}if(!d.spanGaps){let ie=[];ie.push(...ni($,h,a,f,G,X,o));let me=d.width*fe/2,ne=n||t==1?me:-me,B=n||t==-1?-me:me;ie.forEach(He=>{He[0]+=ne,He[1]+=B}),j.gaps=ie=d.gaps(r,s,a,f,ie),j.clip=pr(ie,_.ori,T,L,b,A)}return Te!=0&&(j.band=Te==2?[yn(r,s,a,f,M,-1),yn(r,s,a,f,M,1)]:yn(r,s,a,f,M,Te)),j})}function Uc(e,t,n,o,l,r,s=ge){if(e.length>1){let a=null;for(let f=0,d=1/0;f<e.length;f++)if(t[f]!==void 0){if(a!=null){let $=ze(e[f]-e[a]);$<d&&(d=$,s=ze(n(e[f],o,l,r)-n(e[a],o,l,r)))}a=f}}return s}function zm(e){e=e||pl;let t=ce(e.size,[.6,ge,1]),n=e.align||0,o=e.gap||0,l=e.radius;l=l==null?[0,0]:typeof l=="number"?[l,0]:l;let r=le(l),s=1-t[0],a=ce(t[1],ge),f=ce(t[2],1),d=ce(e.disp,pl),$=ce(e.each,g=>{}),{fill:h,stroke:_}=d;return(g,y,C,T)=>so(g,y,(L,b,A,x,Q,I,X,W,te,j,M)=>{let G=L.pxRound,D=n,K=o*fe,z=a*fe,re=f*fe,U,$t;x.ori==0?[U,$t]=r(g,y):[$t,U]=r(g,y);let Te=x.dir*(x.ori==0?1:-1),ie=x.ori==0?$r:oi,me=x.ori==0?$:(R,ve,Fe,uo,In,nn,Hn)=>{$(R,ve,Fe,In,uo,Hn,nn)},ne=ce(g.bands,Js).find(R=>R.series[0]==y),B=ne!=null?ne.dir:0,He=L.fillTo(g,y,L.min,L.max,B),at=G(X(He,Q,M,te)),Ce,de,qt,yt=j,Ae=G(L.width*fe),tn=!1,pn=null,Nt=null,bn=null,io=null;h!=null&&(Ae==0||_!=null)&&(tn=!0,pn=h.values(g,y,C,T),Nt=new Map,new Set(pn).forEach(R=>{R!=null&&Nt.set(R,new Path2D)}),Ae>0&&(bn=_.values(g,y,C,T),io=new Map,new Set(bn).forEach(R=>{R!=null&&io.set(R,new Path2D)})));let{x0:ao,size:Vo}=d;if(ao!=null&&Vo!=null){D=1,b=ao.values(g,y,C,T),ao.unit==2&&(b=b.map(Fe=>g.posToVal(W+Fe*j,x.key,!0)));let R=Vo.values(g,y,C,T);Vo.unit==2?de=R[0]*j:de=I(R[0],x,j,W)-I(0,x,j,W),yt=Uc(b,A,I,x,j,W,yt),qt=yt-de+K}else yt=Uc(b,A,I,x,j,W,yt),qt=yt*s+K,de=yt-qt;qt<1&&(qt=0),Ae>=de/2&&(Ae=0),qt<5&&(G=Qc);let hl=qt>0,Rn=yt-qt-(hl?Ae:0);de=G(Hs(Rn,re,z)),Ce=(D==0?de/2:D==Te?0:de)-D*Te*((D==0?K/2:0)+(hl?Ae/2:0));let ct={stroke:null,fill:null,clip:null,band:null,gaps:null,flags:0},co=tn?null:new Path2D,mn=null;if(ne!=null)mn=g.data[ne.series[1]];else{let{y0:R,y1:ve}=d;R!=null&&ve!=null&&(A=ve.values(g,y,C,T),mn=R.values(g,y,C,T))}let On=U*de,ee=$t*de;for(let R=Te==1?C:T;R>=C&&R<=T;R+=Te){let ve=A[R];if(ve==null)continue;if(mn!=null){let gt=mn[R]??0;if(ve-gt==0)continue;at=X(gt,Q,M,te)}let Fe=x.distr!=2||d!=null?b[R]:R,uo=I(Fe,x,j,W),In=X(ce(ve,He),Q,M,te),nn=G(uo-Ce),Hn=G(ht(In,at)),bt=G(en(In,at)),Rt=Hn-bt;if(ve!=null){let gt=ve<0?ee:On,Yt=ve<0?On:ee;tn?(Ae>0&&bn[R]!=null&&ie(io.get(bn[R]),nn,bt+Pt(Ae/2),de,ht(0,Rt-Ae),gt,Yt),pn[R]!=null&&ie(Nt.get(pn[R]),nn,bt+Pt(Ae/2),de,ht(0,Rt-Ae),gt,Yt)):ie(co,nn,bt+Pt(Ae/2),de,ht(0,Rt-Ae),gt,Yt),me(g,y,R,nn-Ae/2,bt,de+Ae,Rt)}}return Ae>0?ct.stroke=tn?io:co:tn||(ct._fill=L.width==0?L._fill:L._stroke??L._fill,ct.width=0),ct.fill=tn?Nt:co,ct})}function jm(e,t){let n=ce(t?.alignGaps,0);return(o,l,r,s)=>so(o,l,(a,f,d,$,h,_,g,y,C,T,L)=>{[r,s]=cr(d,r,s);let b=a.pxRound,A=U=>b(_(U,$,T,y)),x=U=>b(g(U,h,L,C)),Q,I,X;$.ori==0?(Q=mr,X=Fo,I=xu):(Q=hr,X=Bo,I=ku);let W=$.dir*($.ori==0?1:-1),te=A(f[W==1?r:s]),j=te,M=[],G=[];for(let U=W==1?r:s;U>=r&&U<=s;U+=W)if(d[U]!=null){let Te=f[U],ie=A(Te);M.push(j=ie),G.push(x(d[U]))}let D={stroke:e(M,G,Q,X,I,b),fill:null,clip:null,band:null,gaps:null,flags:Io},K=D.stroke,[z,re]=ti(o,l);if(a.fill!=null||z!=0){let U=D.fill=new Path2D(K),$t=a.fillTo(o,l,a.min,a.max,z),Te=x($t);X(U,j,Te),X(U,te,Te)}if(!a.spanGaps){let U=[];U.push(...ni(f,d,r,s,W,A,n)),D.gaps=U=a.gaps(o,l,r,s,U),D.clip=pr(U,$.ori,y,C,T,L)}return re!=0&&(D.band=re==2?[yn(o,l,r,s,K,-1),yn(o,l,r,s,K,1)]:yn(o,l,r,s,K,re)),D})}function Wm(e){return jm(Gm,e)}function Gm(e,t,n,o,l,r){let s=e.length;if(s<2)return null;let a=new Path2D;if(n(a,e[0],t[0]),s==2)o(a,e[1],t[1]);else{let f=Array(s),d=Array(s-1),$=Array(s-1),h=Array(s-1);for(let _=0;_<s-1;_++)$[_]=t[_+1]-t[_],h[_]=e[_+1]-e[_],d[_]=$[_]/h[_];f[0]=d[0];for(let _=1;_<s-1;_++)d[_]===0||d[_-1]===0||d[_-1]>0!=d[_]>0?f[_]=0:(f[_]=3*(h[_-1]+h[_])/((2*h[_]+h[_-1])/d[_-1]+(h[_]+2*h[_-1])/d[_]),isFinite(f[_])||(f[_]=0));f[s-1]=d[s-2];for(let _=0;_<s-1;_++)l(a,e[_]+h[_]/3,t[_]+f[_]*h[_]/3,e[_+1]-h[_]/3,t[_+1]-f[_+1]*h[_]/3,e[_+1],t[_+1])}return a}var Us=new Set;function zc(){for(let e of Us)e.syncRect(!0)}Ho&&(lo(Tp,Do,zc),lo(Cp,Do,zc,!0),lo(sr,Do,()=>{je.pxRatio=fe}));var qm=Eu(),Ym=Tu();function jc(e,t,n,o){return(o?[e[0],e[1]].concat(e.slice(2)):[e[0]].concat(e.slice(1))).map((r,s)=>zs(r,s,t,n))}function Km(e,t){return e.map((n,o)=>o==0?{}:Ie({},t,n))}function zs(e,t,n,o){return Ie({},t==0?n:o,e)}function Mu(e,t,n){return t==null?Ro:[t,n]}var Jm=Mu;function Qm(e,t,n){return t==null?Ro:ir(t,n,Ys,!0)}function Au(e,t,n,o){return t==null?Ro:ur(t,n,e.scales[o].log,!1)}var Zm=Au;function Lu(e,t,n,o){return t==null?Ro:qs(t,n,e.scales[o].log,!1)}var Xm=Lu;function eh(e,t,n,o,l){let r=ht(bc(e),bc(t)),s=t-e,a=Xt(l/o*s,n);do{let f=n[a],d=o*f/s;if(d>=l&&r+(f<5?Dn.get(f):0)<=17)return[f,d]}while(++a<n.length);return[0,0]}function Wc(e){let t,n;return e=e.replace(/(\d+)px/,(o,l)=>(t=Ue((n=+l)*fe))+"px"),[e,t,n]}function th(e){e.show&&[e.font,e.labelFont].forEach(t=>{let n=_e(t[2]*fe,1);t[0]=t[0].replace(/[0-9.]+px/,n+"px"),t[1]=n})}function je(e,t,n){let o={mode:ce(e.mode,1)},l=o.mode;function r(i,c,p,m){let v=c.valToPct(i);return m+p*(c.dir==-1?1-v:v)}function s(i,c,p,m){let v=c.valToPct(i);return m+p*(c.dir==-1?v:1-v)}function a(i,c,p,m){return c.ori==0?r(i,c,p,m):s(i,c,p,m)}o.valToPosH=r,o.valToPosV=s;let f=!1;o.status=0;let d=o.root=Wt(ap);if(e.id!=null&&(d.id=e.id),Lt(d,e.class),e.title){let i=Wt(fp,d);i.textContent=e.title}let $=Zt("canvas"),h=o.ctx=$.getContext("2d"),_=Wt(dp,d);lo("click",_,i=>{i.target===y&&(be!=bo||Ee!=So)&&et.click(o,i)},!0);let g=o.under=Wt(pp,_);_.appendChild($);let y=o.over=Wt(mp,_);e=Oo(e);let C=+ce(e.pxAlign,1),T=Vc(C);(e.plugins||[]).forEach(i=>{i.opts&&(e=i.opts(o,e)||e)});let L=e.ms||.001,b=o.series=l==1?jc(e.series||[],Nc,Fc,!1):Km(e.series||[null],Hc),A=o.axes=jc(e.axes||[],Dc,Oc,!0),x=o.scales={},Q=o.bands=e.bands||[];Q.forEach(i=>{i.fill=le(i.fill||null),i.dir=ce(i.dir,-1)});let I=l==2?b[1].facets[0].scale:b[0].scale,X={axes:sf,series:tf},W=(e.drawOrder||["axes","series"]).map(i=>X[i]);function te(i){let c=i.distr==3?p=>wn(p>0?p:i.clamp(o,p,i.min,i.max,i.key)):i.distr==4?p=>As(p,i.asinh):i.distr==100?p=>i.fwd(p):p=>p;return p=>{let m=c(p),{_min:v,_max:w}=i,S=w-v;return(m-v)/S}}function j(i){let c=x[i];if(c==null){let p=(e.scales||pl)[i]||pl;if(p.from!=null){j(p.from);let m=Ie({},x[p.from],p,{key:i});m.valToPct=te(m),x[i]=m}else{c=x[i]=Ie({},i==I?vu:Im,p),c.key=i;let m=c.time,v=c.range,w=Pn(v);if((i!=I||l==2&&!m)&&(w&&(v[0]==null||v[1]==null)&&(v={min:v[0]==null?vc:{mode:1,hard:v[0],soft:v[0]},max:v[1]==null?vc:{mode:1,hard:v[1],soft:v[1]}},w=!1),!w&&dr(v))){let S=v;v=(k,E,P)=>E==null?Ro:ir(E,P,S)}c.range=le(v||(m?Jm:i==I?c.distr==3?Zm:c.distr==4?Xm:Mu:c.distr==3?Au:c.distr==4?Lu:Qm)),c.auto=le(w?!1:c.auto),c.clamp=le(c.clamp||Om),c._min=c._max=null,c.valToPct=te(c)}}}j("x"),j("y"),l==1&&b.forEach(i=>{j(i.scale)}),A.forEach(i=>{j(i.scale)});for(let i in e.scales)j(i);let M=x[I],G=M.distr,D,K;M.ori==0?(Lt(d,cp),D=r,K=s):(Lt(d,up),D=s,K=r);let z={};for(let i in x){let c=x[i];(c.min!=null||c.max!=null)&&(z[i]={min:c.min,max:c.max},c.min=c.max=null)}let re=e.tzDate||(i=>new Date(Ue(i/L))),U=e.fmtDate||Qs,$t=L==1?cm(re):dm(re),Te=Ac(re,Mc(L==1?am:fm,U)),ie=Pc(re,Lc(mm,U)),me=[],ne=o.legend=Ie({},gm,e.legend),B=o.cursor=Ie({},Sm,{drag:{y:l==2}},e.cursor),He=ne.show,at=B.show,Ce=ne.markers;ne.idxs=me,Ce.width=le(Ce.width),Ce.dash=le(Ce.dash),Ce.stroke=le(Ce.stroke),Ce.fill=le(Ce.fill);let de,qt,yt,Ae=[],tn=[],pn,Nt=!1,bn={};if(ne.live){let i=b[1]?b[1].values:null;Nt=i!=null,pn=Nt?i(o,1,0):{_:0};for(let c in pn)bn[c]=Ws}if(He)if(de=Zt("table",wp,d),yt=Zt("tbody",null,de),ne.mount(o,de),Nt){qt=Zt("thead",null,de,yt);let i=Zt("tr",null,qt);Zt("th",null,i);for(var io in pn)Zt("th",sc,i).textContent=io}else Lt(de,bp),ne.live&&Lt(de,yp);let ao={show:!0},Vo={show:!1};function hl(i,c){if(c==0&&(Nt||!ne.live||l==2))return Ro;let p=[],m=Zt("tr",Sp,yt,yt.childNodes[c]);Lt(m,i.class),i.show||Lt(m,oo);let v=Zt("th",null,m);if(Ce.show){let k=Wt(xp,v);if(c>0){let E=Ce.width(o,c);E&&(k.style.border=E+"px "+Ce.dash(o,c)+" "+Ce.stroke(o,c)),k.style.background=Ce.fill(o,c)}}let w=Wt(sc,v);i.label instanceof HTMLElement?w.appendChild(i.label):w.textContent=i.label,c>0&&(Ce.show||(w.style.color=i.width>0?Ce.stroke(o,c):Ce.fill(o,c)),ct("click",v,k=>{if(B._lock)return;Bn(k);let E=b.indexOf(i);if((k.ctrlKey||k.metaKey)!=ne.isolate){let P=b.some((N,H)=>H>0&&H!=E&&N.show);b.forEach((N,H)=>{H>0&&ln(H,P?H==E?ao:Vo:ao,!0,Ne.setSeries)})}else ln(E,{show:!i.show},!0,Ne.setSeries)},!1),po&&ct(uc,v,k=>{B._lock||(Bn(k),ln(b.indexOf(i),ko,!0,Ne.setSeries))},!1));for(var S in pn){let k=Zt("td",kp,m);k.textContent="--",p.push(k)}return[m,p]}let Rn=new Map;function ct(i,c,p,m=!0){let v=Rn.get(c)||{},w=B.bind[i](o,c,p,m);w&&(lo(i,c,v[i]=w),Rn.set(c,v))}function co(i,c,p){let m=Rn.get(c)||{};for(let v in m)(i==null||v==i)&&(Is(v,c,m[v]),delete m[v]);i==null&&Rn.delete(c)}let mn=0,On=0,ee=0,R=0,ve=0,Fe=0,uo=ve,In=Fe,nn=ee,Hn=R,bt=0,Rt=0,gt=0,Yt=0;o.bbox={};let yr=!1,$l=!1,fo=!1,Fn=!1,gl=!1,Ot=!1;function br(i,c,p){(p||i!=o.width||c!=o.height)&&ci(i,c),_o(!1),fo=!0,$l=!0,vo()}function ci(i,c){o.width=mn=ee=i,o.height=On=R=c,ve=Fe=0,Yu(),Ku();let p=o.bbox;bt=p.left=to(ve*fe,.5),Rt=p.top=to(Fe*fe,.5),gt=p.width=to(ee*fe,.5),Yt=p.height=to(R*fe,.5)}let Wu=3;function Gu(){let i=!1,c=0;for(;!i;){c++;let p=lf(c),m=rf(c);i=c==Wu||p&&m,i||(ci(o.width,o.height),$l=!0)}}function qu({width:i,height:c}){br(i,c)}o.setSize=qu;function Yu(){let i=!1,c=!1,p=!1,m=!1;A.forEach((v,w)=>{if(v.show&&v._show){let{side:S,_size:k}=v,E=S%2,P=v.label!=null?v.labelSize:0,N=k+P;N>0&&(E?(ee-=N,S==3?(ve+=N,m=!0):p=!0):(R-=N,S==0?(Fe+=N,i=!0):c=!0))}}),Vn[0]=i,Vn[1]=p,Vn[2]=c,Vn[3]=m,ee-=Sn[1]+Sn[3],ve+=Sn[3],R-=Sn[2]+Sn[0],Fe+=Sn[0]}function Ku(){let i=ve+ee,c=Fe+R,p=ve,m=Fe;function v(w,S){switch(w){case 1:return i+=S,i-S;case 2:return c+=S,c-S;case 3:return p-=S,p+S;case 0:return m-=S,m+S}}A.forEach((w,S)=>{if(w.show&&w._show){let k=w.side;w._pos=v(k,w._size),w.label!=null&&(w._lpos=v(k,w.labelSize))}})}if(B.dataIdx==null){let i=B.hover,c=i.skip=new Set(i.skip??[]);c.add(void 0);let p=i.prox=le(i.prox),m=i.bias??=0;B.dataIdx=(v,w,S,k)=>{if(w==0)return S;let E=S,P=p(v,w,S,k)??ge,N=P>=0&&P<ge,H=M.ori==0?ee:R,J=B.left,ue=t[0],ae=t[w];if(c.has(ae[S])){E=null;let oe=null,Y=null,V;if(m==0||m==-1)for(V=S;oe==null&&V-- >0;)c.has(ae[V])||(oe=V);if(m==0||m==1)for(V=S;Y==null&&V++<ae.length;)c.has(ae[V])||(Y=V);if(oe!=null||Y!=null)if(N){let xe=oe==null?-1/0:D(ue[oe],M,H,0),Le=Y==null?1/0:D(ue[Y],M,H,0),Je=J-xe,he=Le-J;Je<=he?Je<=P&&(E=oe):he<=P&&(E=Y)}else E=Y==null?oe:oe==null?Y:S-oe<=Y-S?oe:Y}else N&&ze(J-D(ue[S],M,H,0))>P&&(E=null);return E}}let Bn=i=>{B.event=i};B.idxs=me,B._lock=!1;let st=B.points;st.show=le(st.show),st.size=le(st.size),st.stroke=le(st.stroke),st.width=le(st.width),st.fill=le(st.fill);let on=o.focus=Ie({},e.focus||{alpha:.3},B.focus),po=on.prox>=0,mo=po&&st.one,It=[],ho=[],$o=[];function ui(i,c){let p=st.show(o,c);if(p instanceof HTMLElement)return Lt(p,vp),Lt(p,i.class),dn(p,-10,-10,ee,R),y.insertBefore(p,It[c]),p}function fi(i,c){if(l==1||c>0){let p=l==1&&x[i.scale].time,m=i.value;i.value=p?kc(m)?Pc(re,Lc(m,U)):m||ie:m||Dm,i.label=i.label||(p?km:xm)}if(mo||c>0){i.width=i.width==null?1:i.width,i.paths=i.paths||qm||Ip,i.fillTo=le(i.fillTo||Hm),i.pxAlign=+ce(i.pxAlign,C),i.pxRound=Vc(i.pxAlign),i.stroke=le(i.stroke||null),i.fill=le(i.fill||null),i._stroke=i._fill=i._paths=i._focus=null;let p=Nm(ht(1,i.width),1),m=i.points=Ie({},{size:p,width:ht(1,p*.2),stroke:i.stroke,space:p*2,paths:Ym,_stroke:null,_fill:null},i.points);m.show=le(m.show),m.filter=le(m.filter),m.fill=le(m.fill),m.stroke=le(m.stroke),m.paths=le(m.paths),m.pxAlign=i.pxAlign}if(He){let p=hl(i,c);Ae.splice(c,0,p[0]),tn.splice(c,0,p[1]),ne.values.push(null)}if(at){me.splice(c,0,null);let p=null;mo?c==0&&(p=ui(i,c)):c>0&&(p=ui(i,c)),It.splice(c,0,p),ho.splice(c,0,0),$o.splice(c,0,0)}Ke("addSeries",c)}function Ju(i,c){c=c??b.length,i=l==1?zs(i,c,Nc,Fc):zs(i,c,{},Hc),b.splice(c,0,i),fi(b[c],c)}o.addSeries=Ju;function Qu(i){if(b.splice(i,1),He){ne.values.splice(i,1),tn.splice(i,1);let c=Ae.splice(i,1)[0];co(null,c.firstChild),c.remove()}at&&(me.splice(i,1),It.splice(i,1)[0].remove(),ho.splice(i,1),$o.splice(i,1)),Ke("delSeries",i)}o.delSeries=Qu;let Vn=[!1,!1,!1,!1];function Zu(i,c){if(i._show=i.show,i.show){let p=i.side%2,m=x[i.scale];m==null&&(i.scale=p?b[1].scale:I,m=x[i.scale]);let v=m.time;i.size=le(i.size),i.space=le(i.space),i.rotate=le(i.rotate),Pn(i.incrs)&&i.incrs.forEach(S=>{!Dn.has(S)&&Dn.set(S,eu(S))}),i.incrs=le(i.incrs||(m.distr==2?rm:v?L==1?im:um:no)),i.splits=le(i.splits||(v&&m.distr==1?$t:m.distr==3?Fs:m.distr==4?Em:Cm)),i.stroke=le(i.stroke),i.grid.stroke=le(i.grid.stroke),i.ticks.stroke=le(i.ticks.stroke),i.border.stroke=le(i.border.stroke);let w=i.values;i.values=Pn(w)&&!Pn(w[0])?le(w):v?Pn(w)?Ac(re,Mc(w,U)):kc(w)?pm(re,w):w||Te:w||Tm,i.filter=le(i.filter||(m.distr>=3&&m.log==10?Lm:m.distr==3&&m.log==2?Pm:Zc)),i.font=Wc(i.font),i.labelFont=Wc(i.labelFont),i._size=i.size(o,null,c,0),i._space=i._rotate=i._incrs=i._found=i._splits=i._values=null,i._size>0&&(Vn[c]=!0,i._el=Wt(hp,_))}}function Uo(i,c,p,m){let[v,w,S,k]=p,E=c%2,P=0;return E==0&&(k||w)&&(P=c==0&&!v||c==2&&!S?Ue(Dc.size/3):0),E==1&&(v||S)&&(P=c==1&&!w||c==3&&!k?Ue(Oc.size/2):0),P}let di=o.padding=(e.padding||[Uo,Uo,Uo,Uo]).map(i=>le(ce(i,Uo))),Sn=o._padding=di.map((i,c)=>i(o,c,Vn,0)),Xe,We=null,Ge=null,_l=l==1?b[0].idxs:null,Kt=null,zo=!1;function pi(i,c){if(t=i??[],o.data=o._data=t,l==2){Xe=0;for(let p=1;p<b.length;p++)Xe+=t[p][0].length}else{t.length==0&&(o.data=o._data=t=[[]]),Kt=t[0],Xe=Kt.length;let p=t;if(G==2){p=t.slice();let m=p[0]=Array(Xe);for(let v=0;v<Xe;v++)m[v]=v}o._data=t=p}if(_o(!0),Ke("setData"),G==2&&(fo=!0),c!==!1){let p=M;p.auto(o,zo)?Sr():kn(I,p.min,p.max),Fn=Fn||B.left>=0,Ot=!0,vo()}}o.setData=pi;function Sr(){zo=!0;let i,c;l==1&&(Xe>0?(We=_l[0]=0,Ge=_l[1]=Xe-1,i=t[0][We],c=t[0][Ge],G==2?(i=We,c=Ge):i==c&&(G==3?[i,c]=ur(i,i,M.log,!1):G==4?[i,c]=qs(i,i,M.log,!1):M.time?c=i+Ue(86400/L):[i,c]=ir(i,c,Ys,!0))):(We=_l[0]=i=null,Ge=_l[1]=c=null)),kn(I,i,c)}let vl,go,xr,kr,Tr,Cr,Er,Mr,Ar,_t;function mi(i,c,p,m,v,w){i??=ac,p??=Js,m??="butt",v??=ac,w??="round",i!=vl&&(h.strokeStyle=vl=i),v!=go&&(h.fillStyle=go=v),c!=xr&&(h.lineWidth=xr=c),w!=Tr&&(h.lineJoin=Tr=w),m!=Cr&&(h.lineCap=Cr=m),p!=kr&&h.setLineDash(kr=p)}function hi(i,c,p,m){c!=go&&(h.fillStyle=go=c),i!=Er&&(h.font=Er=i),p!=Mr&&(h.textAlign=Mr=p),m!=Ar&&(h.textBaseline=Ar=m)}function Lr(i,c,p,m,v=0){if(m.length>0&&i.auto(o,zo)&&(c==null||c.min==null)){let w=ce(We,0),S=ce(Ge,m.length-1),k=p.min==null?Lp(m,w,S,v,i.distr==3):[p.min,p.max];i.min=en(i.min,p.min=k[0]),i.max=ht(i.max,p.max=k[1])}}let $i={min:null,max:null};function Xu(){for(let m in x){let v=x[m];z[m]==null&&(v.min==null||z[I]!=null&&v.auto(o,zo))&&(z[m]=$i)}for(let m in x){let v=x[m];z[m]==null&&v.from!=null&&z[v.from]!=null&&(z[m]=$i)}z[I]!=null&&_o(!0);let i={};for(let m in z){let v=z[m];if(v!=null){let w=i[m]=Oo(x[m],Bp);if(v.min!=null)Ie(w,v);else if(m!=I||l==2)if(Xe==0&&w.from==null){let S=w.range(o,null,null,m);w.min=S[0],w.max=S[1]}else w.min=ge,w.max=-ge}}if(Xe>0){b.forEach((m,v)=>{if(l==1){let w=m.scale,S=z[w];if(S==null)return;let k=i[w];if(v==0){let E=k.range(o,k.min,k.max,w);k.min=E[0],k.max=E[1],We=Xt(k.min,t[0]),Ge=Xt(k.max,t[0]),Ge-We>1&&(t[0][We]<k.min&&We++,t[0][Ge]>k.max&&Ge--),m.min=Kt[We],m.max=Kt[Ge]}else m.show&&m.auto&&Lr(k,S,m,t[v],m.sorted);m.idxs[0]=We,m.idxs[1]=Ge}else if(v>0&&m.show&&m.auto){let[w,S]=m.facets,k=w.scale,E=S.scale,[P,N]=t[v],H=i[k],J=i[E];H!=null&&Lr(H,z[k],w,P,w.sorted),J!=null&&Lr(J,z[E],S,N,S.sorted),m.min=S.min,m.max=S.max}});for(let m in i){let v=i[m],w=z[m];if(v.from==null&&(w==null||w.min==null)){let S=v.range(o,v.min==ge?null:v.min,v.max==-ge?null:v.max,m);v.min=S[0],v.max=S[1]}}}for(let m in i){let v=i[m];if(v.from!=null){let w=i[v.from];if(w.min==null)v.min=v.max=null;else{let S=v.range(o,w.min,w.max,m);v.min=S[0],v.max=S[1]}}}let c={},p=!1;for(let m in i){let v=i[m],w=x[m];if(w.min!=v.min||w.max!=v.max){w.min=v.min,w.max=v.max;let S=w.distr;w._min=S==3?wn(w.min):S==4?As(w.min,w.asinh):S==100?w.fwd(w.min):w.min,w._max=S==3?wn(w.max):S==4?As(w.max,w.asinh):S==100?w.fwd(w.max):w.max,c[m]=p=!0}}if(p){b.forEach((m,v)=>{l==2?v>0&&c.y&&(m._paths=null):c[m.scale]&&(m._paths=null)});for(let m in c)fo=!0,Ke("setScale",m);at&&B.left>=0&&(Fn=Ot=!0)}for(let m in z)z[m]=null}function ef(i){let c=Hs(We-1,0,Xe-1),p=Hs(Ge+1,0,Xe-1);for(;i[c]==null&&c>0;)c--;for(;i[p]==null&&p<Xe-1;)p++;return[c,p]}function tf(){if(Xe>0){let i=b.some(c=>c._focus)&&_t!=on.alpha;i&&(h.globalAlpha=_t=on.alpha),b.forEach((c,p)=>{if(p>0&&c.show&&(gi(p,!1),gi(p,!0),c._paths==null)){let m=_t;_t!=c.alpha&&(h.globalAlpha=_t=c.alpha);let v=l==2?[0,t[p][0].length-1]:ef(t[p]);c._paths=c.paths(o,p,v[0],v[1]),_t!=m&&(h.globalAlpha=_t=m)}}),b.forEach((c,p)=>{if(p>0&&c.show){let m=_t;_t!=c.alpha&&(h.globalAlpha=_t=c.alpha),c._paths!=null&&_i(p,!1);{let v=c._paths!=null?c._paths.gaps:null,w=c.points.show(o,p,We,Ge,v),S=c.points.filter(o,p,w,v);(w||S)&&(c.points._paths=c.points.paths(o,p,We,Ge,S),_i(p,!0))}_t!=m&&(h.globalAlpha=_t=m),Ke("drawSeries",p)}}),i&&(h.globalAlpha=_t=1)}}function gi(i,c){let p=c?b[i].points:b[i];p._stroke=p.stroke(o,i),p._fill=p.fill(o,i)}function _i(i,c){let p=c?b[i].points:b[i],{stroke:m,fill:v,clip:w,flags:S,_stroke:k=p._stroke,_fill:E=p._fill,_width:P=p.width}=p._paths;P=_e(P*fe,3);let N=null,H=P%2/2;c&&E==null&&(E=P>0?"#fff":k);let J=p.pxAlign==1&&H>0;if(J&&h.translate(H,H),!c){let ue=bt-P/2,ae=Rt-P/2,oe=gt+P,Y=Yt+P;N=new Path2D,N.rect(ue,ae,oe,Y)}c?Pr(k,P,p.dash,p.cap,E,m,v,S,w):nf(i,k,P,p.dash,p.cap,E,m,v,S,N,w),J&&h.translate(-H,-H)}function nf(i,c,p,m,v,w,S,k,E,P,N){let H=!1;E!=0&&Q.forEach((J,ue)=>{if(J.series[0]==i){let ae=b[J.series[1]],oe=t[J.series[1]],Y=(ae._paths||pl).band;Pn(Y)&&(Y=J.dir==1?Y[0]:Y[1]);let V,xe=null;ae.show&&Y&&Dp(oe,We,Ge)?(xe=J.fill(o,ue)||w,V=ae._paths.clip):Y=null,Pr(c,p,m,v,xe,S,k,E,P,N,V,Y),H=!0}}),H||Pr(c,p,m,v,w,S,k,E,P,N)}let vi=Io|Vs;function Pr(i,c,p,m,v,w,S,k,E,P,N,H){mi(i,c,p,m,v),(E||P||H)&&(h.save(),E&&h.clip(E),P&&h.clip(P)),H?(k&vi)==vi?(h.clip(H),N&&h.clip(N),yl(v,S),wl(i,w,c)):k&Vs?(yl(v,S),h.clip(H),wl(i,w,c)):k&Io&&(h.save(),h.clip(H),N&&h.clip(N),yl(v,S),h.restore(),wl(i,w,c)):(yl(v,S),wl(i,w,c)),(E||P||H)&&h.restore()}function wl(i,c,p){p>0&&(c instanceof Map?c.forEach((m,v)=>{h.strokeStyle=vl=v,h.stroke(m)}):c!=null&&i&&h.stroke(c))}function yl(i,c){c instanceof Map?c.forEach((p,m)=>{h.fillStyle=go=m,h.fill(p)}):c!=null&&i&&h.fill(c)}function of(i,c,p,m){let v=A[i],w;if(m<=0)w=[0,0];else{let S=v._space=v.space(o,i,c,p,m),k=v._incrs=v.incrs(o,i,c,p,m,S);w=eh(c,p,k,m,S)}return v._found=w}function Dr(i,c,p,m,v,w,S,k,E,P){let N=S%2/2;C==1&&h.translate(N,N),mi(k,S,E,P,k),h.beginPath();let H,J,ue,ae,oe=v+(m==0||m==3?-w:w);p==0?(J=v,ae=oe):(H=v,ue=oe);for(let Y=0;Y<i.length;Y++)c[Y]!=null&&(p==0?H=ue=i[Y]:J=ae=i[Y],h.moveTo(H,J),h.lineTo(ue,ae));h.stroke(),C==1&&h.translate(-N,-N)}function lf(i){let c=!0;return A.forEach((p,m)=>{if(!p.show)return;let v=x[p.scale];if(v.min==null){p._show&&(c=!1,p._show=!1,_o(!1));return}else p._show||(c=!1,p._show=!0,_o(!1));let w=p.side,S=w%2,{min:k,max:E}=v,[P,N]=of(m,k,E,S==0?ee:R);if(N==0)return;let H=v.distr==2,J=p._splits=p.splits(o,m,k,E,P,N,H),ue=v.distr==2?J.map(V=>Kt[V]):J,ae=v.distr==2?Kt[J[1]]-Kt[J[0]]:P,oe=p._values=p.values(o,p.filter(o,ue,m,N,ae),m,N,ae);p._rotate=w==2?p.rotate(o,oe,m,N):0;let Y=p._size;p._size=Gt(p.size(o,oe,m,i)),Y!=null&&p._size!=Y&&(c=!1)}),c}function rf(i){let c=!0;return di.forEach((p,m)=>{let v=p(o,m,Vn,i);v!=Sn[m]&&(c=!1),Sn[m]=v}),c}function sf(){for(let i=0;i<A.length;i++){let c=A[i];if(!c.show||!c._show)continue;let p=c.side,m=p%2,v,w,S=c.stroke(o,i),k=p==0||p==3?-1:1,[E,P]=c._found;if(c.label!=null){let ft=c.labelGap*k,kt=Ue((c._lpos+ft)*fe);hi(c.labelFont[0],S,"center",p==2?"top":ic),h.save(),m==1?(v=w=0,h.translate(kt,Ue(Rt+Yt/2)),h.rotate((p==3?-rr:rr)/2)):(v=Ue(bt+gt/2),w=kt);let jn=Jc(c.label)?c.label(o,i,E,P):c.label;h.fillText(jn,v,w),h.restore()}if(P==0)continue;let N=x[c.scale],H=m==0?gt:Yt,J=m==0?bt:Rt,ue=c._splits,ae=N.distr==2?ue.map(ft=>Kt[ft]):ue,oe=N.distr==2?Kt[ue[1]]-Kt[ue[0]]:E,Y=c.ticks,V=c.border,xe=Y.show?Y.size:0,Le=Ue(xe*fe),Je=Ue((c.alignTo==2?c._size-xe-c.gap:c.gap)*fe),he=c._rotate*-rr/180,Pe=T(c._pos*fe),St=(Le+Je)*k,ut=Pe+St;w=m==0?ut:0,v=m==1?ut:0;let Ht=c.font[0],Jt=c.align==1?Lo:c.align==2?Cs:he>0?Lo:he<0?Cs:m==0?"center":p==3?Cs:Lo,sn=he||m==1?"middle":p==2?"top":ic;hi(Ht,S,Jt,sn);let xt=c.font[1]*c.lineGap,Ft=ue.map(ft=>T(a(ft,N,H,J))),Qt=c._values;for(let ft=0;ft<Qt.length;ft++){let kt=Qt[ft];if(kt!=null){m==0?v=Ft[ft]:w=Ft[ft],kt=""+kt;let jn=kt.indexOf(`
`)==-1?[kt]:kt.split(/\n/gm);for(let dt=0;dt<jn.length;dt++){let Hi=jn[dt];he?(h.save(),h.translate(v,w+dt*xt),h.rotate(he),h.fillText(Hi,0,0),h.restore()):h.fillText(Hi,v,w+dt*xt)}}}Y.show&&Dr(Ft,Y.filter(o,ae,i,P,oe),m,p,Pe,Le,_e(Y.width*fe,3),Y.stroke(o,i),Y.dash,Y.cap);let an=c.grid;an.show&&Dr(Ft,an.filter(o,ae,i,P,oe),m,m==0?2:1,m==0?Rt:bt,m==0?Yt:gt,_e(an.width*fe,3),an.stroke(o,i),an.dash,an.cap),V.show&&Dr([Pe],[1],m==0?1:0,m==0?1:2,m==1?Rt:bt,m==1?Yt:gt,_e(V.width*fe,3),V.stroke(o,i),V.dash,V.cap)}Ke("drawAxes")}function _o(i){b.forEach((c,p)=>{p>0&&(c._paths=null,i&&(l==1?(c.min=null,c.max=null):c.facets.forEach(m=>{m.min=null,m.max=null})))})}let bl=!1,Nr=!1,jo=[];function af(){Nr=!1;for(let i=0;i<jo.length;i++)Ke(...jo[i]);jo.length=0}function vo(){bl||(qp(wi),bl=!0)}function cf(i,c=!1){bl=!0,Nr=c,i(o),wi(),c&&jo.length>0&&queueMicrotask(af)}o.batch=cf;function wi(){if(yr&&(Xu(),yr=!1),fo&&(Gu(),fo=!1),$l){if(ke(g,Lo,ve),ke(g,"top",Fe),ke(g,cl,ee),ke(g,ul,R),ke(y,Lo,ve),ke(y,"top",Fe),ke(y,cl,ee),ke(y,ul,R),ke(_,cl,mn),ke(_,ul,On),$.width=Ue(mn*fe),$.height=Ue(On*fe),A.forEach(({_el:i,_show:c,_size:p,_pos:m,side:v})=>{if(i!=null)if(c){let w=v===3||v===0?p:0,S=v%2==1;ke(i,S?"left":"top",m-w),ke(i,S?"width":"height",p),ke(i,S?"top":"left",S?Fe:ve),ke(i,S?"height":"width",S?R:ee),Os(i,oo)}else Lt(i,oo)}),vl=go=xr=Tr=Cr=Er=Mr=Ar=kr=null,_t=1,qo(!0),ve!=uo||Fe!=In||ee!=nn||R!=Hn){_o(!1);let i=ee/nn,c=R/Hn;if(at&&!Fn&&B.left>=0){B.left*=i,B.top*=c,wo&&dn(wo,Ue(B.left),0,ee,R),yo&&dn(yo,0,Ue(B.top),ee,R);for(let p=0;p<It.length;p++){let m=It[p];m!=null&&(ho[p]*=i,$o[p]*=c,dn(m,Gt(ho[p]),Gt($o[p]),ee,R))}}if(Se.show&&!gl&&Se.left>=0&&Se.width>0){Se.left*=i,Se.width*=i,Se.top*=c,Se.height*=c;for(let p in Br)ke(xo,p,Se[p])}uo=ve,In=Fe,nn=ee,Hn=R}Ke("setSize"),$l=!1}mn>0&&On>0&&(h.clearRect(0,0,$.width,$.height),Ke("drawClear"),W.forEach(i=>i()),Ke("draw")),Se.show&&gl&&(Sl(Se),gl=!1),at&&Fn&&(zn(null,!0,!1),Fn=!1),ne.show&&ne.live&&Ot&&(Hr(),Ot=!1),f||(f=!0,o.status=1,Ke("ready")),zo=!1,bl=!1}o.redraw=(i,c)=>{fo=c||!1,i!==!1?kn(I,M.min,M.max):vo()};function Rr(i,c){let p=x[i];if(p.from==null){if(Xe==0){let m=p.range(o,c.min,c.max,i);c.min=m[0],c.max=m[1]}if(c.min>c.max){let m=c.min;c.min=c.max,c.max=m}if(Xe>1&&c.min!=null&&c.max!=null&&c.max-c.min<1e-16)return;i==I&&p.distr==2&&Xe>0&&(c.min=Xt(c.min,t[0]),c.max=Xt(c.max,t[0]),c.min==c.max&&c.max++),z[i]=c,yr=!0,vo()}}o.setScale=Rr;let Or,Ir,wo,yo,yi,bi,bo,So,Si,xi,be,Ee,xn=!1,et=B.drag,qe=et.x,Ye=et.y;at&&(B.x&&(Or=Wt(gp,y)),B.y&&(Ir=Wt(_p,y)),M.ori==0?(wo=Or,yo=Ir):(wo=Ir,yo=Or),be=B.left,Ee=B.top);let Se=o.select=Ie({show:!0,over:!0,left:0,width:0,top:0,height:0},e.select),xo=Se.show?Wt($p,Se.over?y:g):null;function Sl(i,c){if(Se.show){for(let p in i)Se[p]=i[p],p in Br&&ke(xo,p,i[p]);c!==!1&&Ke("setSelect")}}o.setSelect=Sl;function uf(i){if(b[i].show)He&&Os(Ae[i],oo);else if(He&&Lt(Ae[i],oo),at){let p=mo?It[0]:It[i];p!=null&&dn(p,-10,-10,ee,R)}}function kn(i,c,p){Rr(i,{min:c,max:p})}function ln(i,c,p,m){c.focus!=null&&hf(i),c.show!=null&&b.forEach((v,w)=>{w>0&&(i==w||i==null)&&(v.show=c.show,uf(w),l==2?(kn(v.facets[0].scale,null,null),kn(v.facets[1].scale,null,null)):kn(v.scale,null,null),vo())}),p!==!1&&Ke("setSeries",i,c),m&&Yo("setSeries",o,i,c)}o.setSeries=ln;function ff(i,c){Ie(Q[i],c)}function df(i,c){i.fill=le(i.fill||null),i.dir=ce(i.dir,-1),c=c??Q.length,Q.splice(c,0,i)}function pf(i){i==null?Q.length=0:Q.splice(i,1)}o.addBand=df,o.setBand=ff,o.delBand=pf;function mf(i,c){b[i].alpha=c,at&&It[i]!=null&&(It[i].style.opacity=c),He&&Ae[i]&&(Ae[i].style.opacity=c)}let hn,Tn,Un,ko={focus:!0};function hf(i){if(i!=Un){let c=i==null,p=on.alpha!=1;b.forEach((m,v)=>{if(l==1||v>0){let w=c||v==0||v==i;m._focus=c?null:w,p&&mf(v,w?1:on.alpha)}}),Un=i,p&&vo()}}He&&po&&ct(fc,de,i=>{B._lock||(Bn(i),Un!=null&&ln(null,ko,!0,Ne.setSeries))});function rn(i,c,p){let m=x[c];p&&(i=i/fe-(m.ori==1?Fe:ve));let v=ee;m.ori==1&&(v=R,i=v-i),m.dir==-1&&(i=v-i);let w=m._min,S=m._max,k=i/v,E=w+(S-w)*k,P=m.distr;return P==3?No(10,E):P==4?Rp(E,m.asinh):P==100?m.bwd(E):E}function $f(i,c){let p=rn(i,I,c);return Xt(p,t[0],We,Ge)}o.valToIdx=i=>Xt(i,t[0]),o.posToIdx=$f,o.posToVal=rn,o.valToPos=(i,c,p)=>x[c].ori==0?r(i,x[c],p?gt:ee,p?bt:0):s(i,x[c],p?Yt:R,p?Rt:0),o.setCursor=(i,c,p)=>{be=i.left,Ee=i.top,zn(null,c,p)};function ki(i,c){ke(xo,Lo,Se.left=i),ke(xo,cl,Se.width=c)}function Ti(i,c){ke(xo,"top",Se.top=i),ke(xo,ul,Se.height=c)}let Wo=M.ori==0?ki:Ti,Go=M.ori==1?ki:Ti;function gf(){if(He&&ne.live)for(let i=l==2?1:0;i<b.length;i++){if(i==0&&Nt)continue;let c=ne.values[i],p=0;for(let m in c)tn[i][p++].firstChild.nodeValue=c[m]}}function Hr(i,c){if(i!=null&&(i.idxs?i.idxs.forEach((p,m)=>{me[m]=p}):Fp(i.idx)||me.fill(i.idx),ne.idx=me[0]),He&&ne.live){for(let p=0;p<b.length;p++)(p>0||l==1&&!Nt)&&_f(p,me[p]);gf()}Ot=!1,c!==!1&&Ke("setLegend")}o.setLegend=Hr;function _f(i,c){let p=b[i],m=i==0&&G==2?Kt:t[i],v;Nt?v=p.values(o,i,c)??bn:(v=p.value(o,c==null?null:m[c],i,c),v=v==null?bn:{_:v}),ne.values[i]=v}function zn(i,c,p){Si=be,xi=Ee,[be,Ee]=B.move(o,be,Ee),B.left=be,B.top=Ee,at&&(wo&&dn(wo,Ue(be),0,ee,R),yo&&dn(yo,0,Ue(Ee),ee,R));let m,v=We>Ge;hn=ge,Tn=null;let w=M.ori==0?ee:R,S=M.ori==1?ee:R;if(be<0||Xe==0||v){m=B.idx=null;for(let k=0;k<b.length;k++){let E=It[k];E!=null&&dn(E,-10,-10,ee,R)}po&&ln(null,ko,!0,i==null&&Ne.setSeries),ne.live&&(me.fill(m),Ot=!0)}else{let k,E,P;l==1&&(k=M.ori==0?be:Ee,E=rn(k,I),m=B.idx=Xt(E,t[0],We,Ge),P=D(t[0][m],M,w,0));let N=-10,H=-10,J=0,ue=0,ae=!0,oe="",Y="";for(let V=l==2?1:0;V<b.length;V++){let xe=b[V],Le=me[V],Je=Le==null?null:l==1?t[V][Le]:t[V][1][Le],he=B.dataIdx(o,V,m,E),Pe=he==null?null:l==1?t[V][he]:t[V][1][he];if(Ot=Ot||Pe!=Je||he!=Le,me[V]=he,V>0&&xe.show){let St=he==null?-10:he==m?P:D(l==1?t[0][he]:t[V][0][he],M,w,0),ut=Pe==null?-10:K(Pe,l==1?x[xe.scale]:x[xe.facets[1].scale],S,0);if(po&&Pe!=null){let Ht=M.ori==1?be:Ee,Jt=ze(on.dist(o,V,he,ut,Ht));if(Jt<hn){let sn=on.bias;if(sn!=0){let xt=rn(Ht,xe.scale),Ft=Pe>=0?1:-1,Qt=xt>=0?1:-1;Qt==Ft&&(Qt==1?sn==1?Pe>=xt:Pe<=xt:sn==1?Pe<=xt:Pe>=xt)&&(hn=Jt,Tn=V)}else hn=Jt,Tn=V}}if(Ot||mo){let Ht,Jt;M.ori==0?(Ht=St,Jt=ut):(Ht=ut,Jt=St);let sn,xt,Ft,Qt,an,ft,kt=!0,jn=st.bbox;if(jn!=null){kt=!1;let dt=jn(o,V);Ft=dt.left,Qt=dt.top,sn=dt.width,xt=dt.height}else Ft=Ht,Qt=Jt,sn=xt=st.size(o,V);if(ft=st.fill(o,V),an=st.stroke(o,V),mo)V==Tn&&hn<=on.prox&&(N=Ft,H=Qt,J=sn,ue=xt,ae=kt,oe=ft,Y=an);else{let dt=It[V];dt!=null&&(ho[V]=Ft,$o[V]=Qt,_c(dt,sn,xt,kt),$c(dt,ft,an),dn(dt,Gt(Ft),Gt(Qt),ee,R))}}}}if(mo){let V=on.prox,xe=Un==null?hn<=V:hn>V||Tn!=Un;if(Ot||xe){let Le=It[0];Le!=null&&(ho[0]=N,$o[0]=H,_c(Le,J,ue,ae),$c(Le,oe,Y),dn(Le,Gt(N),Gt(H),ee,R))}}}if(Se.show&&xn)if(i!=null){let[k,E]=Ne.scales,[P,N]=Ne.match,[H,J]=i.cursor.sync.scales,ue=i.cursor.drag;if(qe=ue._x,Ye=ue._y,qe||Ye){let{left:ae,top:oe,width:Y,height:V}=i.select,xe=i.scales[H].ori,Le=i.posToVal,Je,he,Pe,St,ut,Ht=k!=null&&P(k,H),Jt=E!=null&&N(E,J);Ht&&qe?(xe==0?(Je=ae,he=Y):(Je=oe,he=V),Pe=x[k],St=D(Le(Je,H),Pe,w,0),ut=D(Le(Je+he,H),Pe,w,0),Wo(en(St,ut),ze(ut-St))):Wo(0,w),Jt&&Ye?(xe==1?(Je=ae,he=Y):(Je=oe,he=V),Pe=x[E],St=K(Le(Je,J),Pe,S,0),ut=K(Le(Je+he,J),Pe,S,0),Go(en(St,ut),ze(ut-St))):Go(0,S)}else Vr()}else{let k=ze(Si-yi),E=ze(xi-bi);if(M.ori==1){let J=k;k=E,E=J}qe=et.x&&k>=et.dist,Ye=et.y&&E>=et.dist;let P=et.uni;P!=null?qe&&Ye&&(qe=k>=P,Ye=E>=P,!qe&&!Ye&&(E>k?Ye=!0:qe=!0)):et.x&&et.y&&(qe||Ye)&&(qe=Ye=!0);let N,H;qe&&(M.ori==0?(N=bo,H=be):(N=So,H=Ee),Wo(en(N,H),ze(H-N)),Ye||Go(0,S)),Ye&&(M.ori==1?(N=bo,H=be):(N=So,H=Ee),Go(en(N,H),ze(H-N)),qe||Wo(0,w)),!qe&&!Ye&&(Wo(0,0),Go(0,0))}if(et._x=qe,et._y=Ye,i==null){if(p){if(Ii!=null){let[k,E]=Ne.scales;Ne.values[0]=k!=null?rn(M.ori==0?be:Ee,k):null,Ne.values[1]=E!=null?rn(M.ori==1?be:Ee,E):null}Yo(Es,o,be,Ee,ee,R,m)}if(po){let k=p&&Ne.setSeries,E=on.prox;Un==null?hn<=E&&ln(Tn,ko,!0,k):hn>E?ln(null,ko,!0,k):Tn!=Un&&ln(Tn,ko,!0,k)}}Ot&&(ne.idx=m,Hr()),c!==!1&&Ke("setCursor")}let Cn=null;Object.defineProperty(o,"rect",{get(){return Cn==null&&qo(!1),Cn}});function qo(i=!1){i?Cn=null:(Cn=y.getBoundingClientRect(),Ke("syncRect",Cn))}function Ci(i,c,p,m,v,w,S){B._lock||xn&&i!=null&&i.movementX==0&&i.movementY==0||(Fr(i,c,p,m,v,w,S,!1,i!=null),i!=null?zn(null,!0,!0):zn(c,!0,!1))}function Fr(i,c,p,m,v,w,S,k,E){if(Cn==null&&qo(!1),Bn(i),i!=null)p=i.clientX-Cn.left,m=i.clientY-Cn.top;else{if(p<0||m<0){be=-10,Ee=-10;return}let[P,N]=Ne.scales,H=c.cursor.sync,[J,ue]=H.values,[ae,oe]=H.scales,[Y,V]=Ne.match,xe=c.axes[0].side%2==1,Le=M.ori==0?ee:R,Je=M.ori==1?ee:R,he=xe?w:v,Pe=xe?v:w,St=xe?m:p,ut=xe?p:m;if(ae!=null?p=Y(P,ae)?a(J,x[P],Le,0):-10:p=Le*(St/he),oe!=null?m=V(N,oe)?a(ue,x[N],Je,0):-10:m=Je*(ut/Pe),M.ori==1){let Ht=p;p=m,m=Ht}}E&&(c==null||c.cursor.event.type==Es)&&((p<=1||p>=ee-1)&&(p=to(p,ee)),(m<=1||m>=R-1)&&(m=to(m,R))),k?(yi=p,bi=m,[bo,So]=B.move(o,p,m)):(be=p,Ee=m)}let Br={width:0,height:0,left:0,top:0};function Vr(){Sl(Br,!1)}let Ei,Mi,Ai,Li;function Pi(i,c,p,m,v,w,S){xn=!0,qe=Ye=et._x=et._y=!1,Fr(i,c,p,m,v,w,S,!0,!1),i!=null&&(ct(Ms,Ns,Di,!1),Yo(cc,o,bo,So,ee,R,null));let{left:k,top:E,width:P,height:N}=Se;Ei=k,Mi=E,Ai=P,Li=N}function Di(i,c,p,m,v,w,S){xn=et._x=et._y=!1,Fr(i,c,p,m,v,w,S,!1,!0);let{left:k,top:E,width:P,height:N}=Se,H=P>0||N>0,J=Ei!=k||Mi!=E||Ai!=P||Li!=N;if(H&&J&&Sl(Se),et.setScale&&H&&J){let ue=k,ae=P,oe=E,Y=N;if(M.ori==1&&(ue=E,ae=N,oe=k,Y=P),qe&&kn(I,rn(ue,I),rn(ue+ae,I)),Ye)for(let V in x){let xe=x[V];V!=I&&xe.from==null&&xe.min!=ge&&kn(V,rn(oe+Y,V),rn(oe,V))}Vr()}else B.lock&&(B._lock=!B._lock,zn(c,!0,i!=null));i!=null&&(co(Ms,Ns),Yo(Ms,o,be,Ee,ee,R,null))}function vf(i,c,p,m,v,w,S){if(B._lock)return;Bn(i);let k=xn;if(xn){let E=!0,P=!0,N=10,H,J;M.ori==0?(H=qe,J=Ye):(H=Ye,J=qe),H&&J&&(E=be<=N||be>=ee-N,P=Ee<=N||Ee>=R-N),H&&E&&(be=be<bo?0:ee),J&&P&&(Ee=Ee<So?0:R),zn(null,!0,!0),xn=!1}be=-10,Ee=-10,me.fill(null),zn(null,!0,!0),k&&(xn=k)}function Ni(i,c,p,m,v,w,S){B._lock||(Bn(i),Sr(),Vr(),i!=null&&Yo(dc,o,be,Ee,ee,R,null))}function Ri(){A.forEach(th),br(o.width,o.height,!0)}lo(sr,Do,Ri);let To={};To.mousedown=Pi,To.mousemove=Ci,To.mouseup=Di,To.dblclick=Ni,To.setSeries=(i,c,p,m)=>{let v=Ne.match[2];p=v(o,c,p),p!=-1&&ln(p,m,!0,!1)},at&&(ct(cc,y,Pi),ct(Es,y,Ci),ct(uc,y,i=>{Bn(i),qo(!1)}),ct(fc,y,vf),ct(dc,y,Ni),Us.add(o),o.syncRect=qo);let xl=o.hooks=e.hooks||{};function Ke(i,c,p){Nr?jo.push([i,c,p]):i in xl&&xl[i].forEach(m=>{m.call(null,o,c,p)})}(e.plugins||[]).forEach(i=>{for(let c in i.hooks)xl[c]=(xl[c]||[]).concat(i.hooks[c])});let Oi=(i,c,p)=>p,Ne=Ie({key:null,setSeries:!1,filters:{pub:Sc,sub:Sc},scales:[I,b[1]?b[1].scale:null],match:[xc,xc,Oi],values:[null,null]},B.sync);Ne.match.length==2&&Ne.match.push(Oi),B.sync=Ne;let Ii=Ne.key,Ur=wu(Ii);function Yo(i,c,p,m,v,w,S){Ne.filters.pub(i,c,p,m,v,w,S)&&Ur.pub(i,c,p,m,v,w,S)}Ur.sub(o);function wf(i,c,p,m,v,w,S){Ne.filters.sub(i,c,p,m,v,w,S)&&To[i](null,c,p,m,v,w,S)}o.pub=wf;function yf(){Ur.unsub(o),Us.delete(o),Rn.clear(),Is(sr,Do,Ri),d.remove(),de?.remove(),Ke("destroy")}o.destroy=yf;function zr(){Ke("init",e,t),pi(t||e.data,!1),z[I]?Rr(I,z[I]):Sr(),gl=Se.show&&(Se.width>0||Se.height>0),Fn=Ot=!0,br(e.width,e.height)}return b.forEach(fi),A.forEach(Zu),n?n instanceof HTMLElement?(n.appendChild(d),zr()):n(o,zr):zr(),o}je.assign=Ie;je.fmtNum=Ks;je.rangeNum=ir;je.rangeLog=ur;je.rangeAsinh=qs;je.orient=so;je.pxRatio=fe;je.join=Gp;je.fmtDate=Qs,je.tzDate=om;je.sync=wu;{je.addGap=Fm,je.clipGaps=pr;let e=je.paths={points:Tu};e.linear=Eu,e.stepped=Um,e.bars=zm,e.spline=Wm}var Nn=["handled","deferred","failed","rejected"],nh=170,gr=24,oh=3,lh="12px system-ui, sans-serif";function Pu({start:e,series:t}){let[n,o]=q(null),l=a=>Date.parse(e)+a*6e4,r=a=>n===null?Et(t[a]):t[a][n],s=Nn.every(a=>Et(t[a])===0);return u`<div class="chart">
    <dl class="stats">
      ${Nn.map(a=>u`<div><dt><span class="swatch ${a}" />${a}</dt><dd>${F(r(a))}</dd></div>`)}
    </dl>
    <p class="note">
      ${n===null?"Outcomes per minute":`Outcomes at ${Hl(l(n))}`}
      ${s&&": none in the last hour"}
    </p>
    <${sh} series=${t} timeOf=${l} onPoint=${o} />
    <${rh} deployments=${t.deployments} timeOf=${l} />
  </div>`}function Du({series:e}){if(!e)return u`<svg class="sparkline" aria-hidden="true" />`;let t=Ru(e),n=(gr-2)/Math.max(1,...t.flat()),o=(s,a)=>s?`M${a+.5} ${gr}v${-Math.max(1,s*n)}`:"",l=e.deployments.map(({minute:s})=>`M${s+.5} 0V${gr}`),r=Nn.map((s,a)=>u`<path class=${s} d=${t[a].map(o).join("")} />`);return u`<svg
    class="sparkline"
    viewBox="0 0 ${e.handled.length} ${gr}"
    preserveAspectRatio="none"
    role="img"
    aria-label=${Nu(e)}
  >
    ${r.reverse()}
    <path class="deployment" d=${l.join("")} />
  </svg>`}function Nu(e){return`Last hour: ${Nn.map(n=>`${F(Et(e[n]))} ${n}`).join(", ")}, ${we(e.deployments.length,"deployment")}`}function Ru(e){let t=e.handled.map(()=>0),n=(o,l)=>o>0?t[l]+=o:null;return Nn.map(o=>e[o].map(n))}function rh({deployments:e,timeOf:t}){if(e.length===0)return null;let n=e.toSorted((l,r)=>r.minute-l.minute).slice(0,oh),o=e.length-n.length;return u`<ul class="deployments" aria-label="Deployments">
    ${n.map(({minute:l,handler:r,version:s})=>u`<li>
        <span class="swatch deployment" />
        <${un} name=${r} /> <${lt} digest=${s} />
        ${` deployed at ${Hl(t(l))}`}
      </li>`)}
    ${o>0&&u`<li>and ${we(o,"earlier deployment")}</li>`}
  </ul>`}function sh({series:e,timeOf:t,onPoint:n}){let o=mt(),l=mt(),r=mt();return r.current=e.deployments,nt(()=>{let s=()=>({width:o.current.clientWidth,height:nh});l.current=new je({...s(),...ih(r,n)},null,o.current);let a=new ResizeObserver(()=>l.current.setSize(s()));a.observe(o.current);let f=matchMedia("(prefers-color-scheme: dark)");return f.onchange=()=>l.current.redraw(),()=>{a.disconnect(),f.onchange=null,l.current.destroy()}},[]),nt(()=>{let s=e.handled.map((a,f)=>t(f)/1e3);l.current.setData([s,...Ru(e).reverse()])},[e]),u`<div class="plot" ref=${o} role="img" aria-label=${Nu(e)} />`}function _r(e){return()=>getComputedStyle(document.documentElement).getPropertyValue(`--${e}`)}function ih(e,t){let n={stroke:_r("muted"),font:lh,ticks:{show:!1}},o={paths:je.paths.bars({size:[.72]}),width:0,points:{show:!1}},l=Array.from({length:10},(r,s)=>[1,2,5].map(a=>a*10**s));return{padding:[10,12,0,0],legend:{show:!1},cursor:{y:!1,points:{show:!1},drag:{x:!1,y:!1}},scales:{x:{range:(r,s,a)=>[s-30,a+30]},y:{range:(r,s,a)=>[0,Math.max(4,a*1.05)]}},axes:[{...n,size:28,space:70,grid:{show:!1},values:(r,s)=>s.map(a=>Hl(a*1e3))},{...n,size:44,incrs:l.flat(),grid:{stroke:_r("border"),width:1},values:(r,s)=>s.map($a)}],series:[{},...Nn.map(r=>({...o,fill:_r(r)})).reverse()],hooks:{setCursor:[r=>t(r.cursor.idx??null)],draw:[r=>e.current.forEach(({minute:s})=>ah(r,s))]}}}function ah(e,t){let{ctx:n,bbox:o}=e,l=e.valToPos(e.data[0][t],"x",!0),r=je.pxRatio;n.save(),n.fillStyle=_r("text")(),n.fillRect(l-r/2,o.top,r,o.height),n.beginPath(),n.arc(l,o.top,3*r,0,2*Math.PI),n.fill(),n.restore()}var ch=1e4;function li(e){let t=e&&Ct("v1/activity",{subscriptions:e.join(",")});return Re(t,{intervalMs:ch,keepsData:!0})}function vr({subscriptions:e}){let t=d=>!d.healthy+!Ao(d),n=e.toSorted((d,$)=>t($)-t(d)),o=d=>[d.name,..._n(d),d.condition],{rows:l,pager:r,search:s}=Kl(n,"subscriptions",o),a=li(l.length>0?l.map(d=>d.name).sort():null);if(e.length===0)return u`<${Me} title="Subscriptions">
      <${Ve} title="No subscriptions">The operator adds them to the configuration file.<//>
    <//>`;let f=(e.length>1||s.value)&&u`<${Ln} ...${s} />`;return u`<${Me} title="Subscriptions" tools=${f}>
    ${l.length===0?u`<${Ve} title="No subscription matches" />`:u`<${Ze}
            label="Subscriptions"
            columns=${fh(a.data)}
            rows=${l.flatMap(d=>[d,...uh(d)])}
            rowKey=${d=>d.name}
            isNested=${d=>d.isNested}
          />`}
    ${r}
    <div class="card-footer">
      <p class="note">
        The counts start at 0 when a host starts. Waiting is measured about once a minute.
      </p>
      <${fn} needs="operate" action="Pausing and resuming" />
    </div>
  <//>`}function uh(e){let{name:t,handler:n,handlers:o=[],unmatched:l}=e;if(!Ut(n))return[];let r=l>0?[...o,{unmatched:l}]:o,s=a=>({...a,name:`${t}/${a.handler??""}`,isNested:!0});return r.map(s)}function fh(e){let t=s=>({title:vt(s),kind:"number",cell:a=>u`<${Mt} value=${a[s]} />`}),n=s=>a=>({...a,cell:f=>s(f)?a.cell(f):null}),o=n(s=>!s.isNested),l=[{title:"State",cell:s=>u`<${ph} subscription=${s} />`},{title:"Rate",kind:"number",cell:s=>Fl(s.messages_per_second)}],r=[t("waiting"),{title:"Last hour",kind:"trend",cell:s=>u`<${Du} series=${bs(e,s.name)} />`},{title:"Action",kind:"control",cell:s=>u`<${ri} subscription=${s} />`}];return[{title:"Subscription",kind:"main",cell:s=>u`<${dh} row=${s} />`},...l.map(o),...Nn.map(t).map(n(s=>s.handler)),...r.map(o)]}function dh({row:e}){let{name:t,handler:n,unmatched:o,isNested:l}=e;if(!n)return u`<span class="muted">${F(o)} unmatched</span>`;let r=u`<${un} name=${n} />`;if(l)return r;let s=Ut(n)?we(_n(e).length,"handler"):r;return u`<${O} value=${t} max=${140} />
    <div class="secondary">${s}</div>`}function ph({subscription:e}){let{healthy:t,condition:n,problem:o}=e,l=Ao(e)?"ok":t?"warning":"error";return u`<${zt} level=${l}>${n}<//>
    ${o&&u`<div class="secondary problem">
        <${O} value=${o} max=${80} />
      </div>`}`}function mh({unconfirmed_hosts:e}){let t=e.join(", ")||"the other hosts";return{error:new Error(`the change is saved, but ${t} may go on as before`),title:"Not confirmed by all hosts"}}function ri({subscription:e}){let[{isBusy:t,failure:n},o]=q({}),{name:l}=e,[r,s]=Ss(e)?["resume","DELETE"]:["pause","PUT"],a=`${vt(r)} ${l}`,f=Oe(r,{},[l]);async function d(){o({isBusy:!0});try{let h=await Vt(s,Tt`v1/subscriptions/${l}/pause`);o({failure:h&&{...mh(h),equivalent:f}})}catch(h){o({failure:{error:h,title:`Can't ${r} ${l}`,equivalent:f}})}gn()}let $=()=>o({});return u`
    <${Z}
      kind="small"
      needs="operate"
      label=${a}
      hint=${f}
      isDisabled=${t}
      onClick=${d}
    >
      ${vt(r)}
    <//>
    ${n&&u`<${Xn} title=${n.title} onClose=${$}>
        <${De} error=${n.error} />
        <${it} text=${n.equivalent} />
        <div class="dialog-actions"><${Z} onClick=${$}>Close<//></div>
      <//>`}
  `}var hh=[{title:"Limit",kind:"main",cell:e=>e.name},{title:"Allowed",cell:({allowed:e})=>e==="none"?"no limit":e},{title:"Used",kind:"long",cell:e=>u`<${vh} ...${e} />`},{title:"Times exceeded",kind:"number",cell:e=>u`<${Mt} value=${e.trips} />`}];function Ou({name:e,isShared:t}){let n=Re(Mn(e),{intervalMs:Qn}),o=Re(Tt`v1/tenants/${e.split("/")[0]}`,{intervalMs:Qn});return u`<${Me} title="Usage and limits" tools=${u`<span class="muted">${t?"On this host only, since it started":"Since the host started"}</span>`}>
    ${o.data?.throttled&&u`<${ye} level="warning">The tenant is throttled, because its calls wait too long.<//>`}
    <${wt} result=${n} what="the usage">
      ${r=>u`<${$h} handler=${r} tenant=${o.data} />`}
    <//>
  <//>`}function $h({handler:e,tenant:t}){let{usage:n,grants:o}=e,l=[["calls",F(n.calls)],["faults",F(Et(Object.values(n.faults)))],["processor time",`${F(n.cpu_seconds)} s`],["instances",F(n.instances)]],r=[...gh(e),...t?_h(t):[]];return u`
    <${Zn} kind="stats" rows=${l} />
    <${Ze} label="Limits" columns=${hh} rows=${r} rowKey=${s=>s.name} />
    <p class="card-footer note">Grants: <${O} value=${o.join(", ")||"none"} /></p>
  `}function gh({limits:e,usage:t}){let n=r=>({allowed:e[r],trips:t.limit_trips[r]??0}),o=r=>`${is(r/t.calls)} on average`,l=`longest ${is(t.duration_peak_seconds)}`;return[{name:"Memory of an instance",...n("memory"),used:`${An(t.memory_peak_bytes)} at most`,share:t.memory_peak_bytes/_a(e.memory??"")},{name:"Processor time of a call",...n("cpu"),used:t.calls>0&&o(t.cpu_seconds)},{name:"Duration of a call",...n("deadline"),used:t.calls>0&&`${o(t.duration_seconds)}, ${l}`},{name:"Concurrent calls",allowed:e.concurrency,used:`${we(t.instances_peak,"instance")} at most`}]}function _h({limits:e,usage:t,running:n,waiting:o}){return[{name:"Concurrent calls of the tenant",allowed:e.concurrency,used:`${F(n)} now, ${F(o)} waiting`,share:n/e.concurrency},{name:"Message rate of the tenant",allowed:e.messages_rate},{name:"Log rate of the tenant",allowed:e.log_rate,used:`${we(t.log_dropped,"line")} dropped`}]}function vh({name:e,used:t,share:n}){return t?u`<div class="used">
    ${Number.isFinite(n)&&u`<progress class=${n>=.9?"high":""} aria-label=${e} value=${n} />`}
    ${t}
  </div>`:u`<${Mt} />`}var wh=["deploy","rollback","canary-promoted"],yh=10,bh=7,Sh=6e5;function Iu({name:e}){let t=Re(`${Mn(e)}/versions`),n=Re(`${Mn(e)}/rollout`),[o,l]=q(null),{desired:r,entries:s}=t.data??{};return u`
    ${r?.canary&&u`<${Ch}
        desired=${r}
        entries=${s}
        counts=${n.data?.canary}
        onEnd=${()=>l(r.active)}
      />`}
    <${Me} title="Versions" tools=${r?.active&&u`<${xh} rollout=${n} />`}>
      <${kh} rollout=${n.data} />
      <${wt} result=${t} what="the versions">
        ${a=>u`<${Th} name=${e} ...${a} onChoose=${l} />`}
      <//>
    <//>
    ${o&&u`<${Mh}
        name=${e}
        digest=${o}
        history=${t.data}
        onClose=${()=>l(null)}
      />`}
  `}function si(e){return e.findLast(t=>wh.includes(t.kind))}function wr(e,t){return e.findLast(n=>n.digest===t)}function Hu(e,t){let n=wr(e,t),o=Jn(t);if(n.is_rolled_back){let r=n.error?`This version failed as a canary: ${n.error}`:"This version was rolled back. Activating it may bring its problem back.";return{label:`Activate ${o} again`,warning:r}}let l=si(e.filter(r=>r.digest===t));return!l||l.is_rolled_back?{label:`Activate ${o}`,warning:"This version was a canary, and was replaced before it was promoted."}:{label:`Roll back to ${o}`}}function Fu({commit:e}){let t=u`<${O} value=${e.slice(0,bh)} />`;return u`Git commit <code title=${e}>${t}</code>
    ${e.endsWith("-dirty")&&u`<br /> with uncommitted changes`}`}function xh({rollout:{data:e,error:t}}){if(!e||t)return t&&u`<span class="muted">The rollout is unknown</span>`;let n=e.hosts.filter(l=>l.state==="running").length,o=e.has_all_hosts?"":"; other hosts may be missing";return u`<span class="muted">
    Runs on ${n} of ${we(e.hosts.length,"host")}${o}
  </span>`}function kh({rollout:e}){if(!e?.desired.active)return null;let t=e.hosts.filter(o=>o.state!=="running"),n=[...t.map(({name:o,problem:l})=>`${o}: ${l??"hasn't loaded it yet"}`),...e.silent_hosts.map(o=>`${o} is silent, and may run an earlier version`)];return n.length===0?null:u`<${ye} level=${t.some(o=>o.state==="failed")?"error":"info"}>
    ${n.map(o=>u`<p><${O} value=${o} max=${300} /></p>`)}
  <//>`}function Th({name:e,desired:t,entries:n,onChoose:o}){let{rows:l,pager:r}=jt(n.toReversed(),"versions",yh);if(n.length===0)return u`<${Ve} title="No versions yet">Its messages wait for the first deployment.<//>
      <div class="card-footer"><${it} text=${Oe("deploy",{handler:e})} /></div>`;let s=h=>t.active&&h===si(n)?u`<${zt} level="ok">active<//>`:t.canary&&h.number===t.number?u`<${zt} level="info">canary<//>`:h.is_rolled_back?u`<${zt} level="error">rolled back<//>`:h.kind==="canary-started"&&h===wr(n,h.digest)?u`<${zt} level="warning">not promoted<//>`:null;return u`
    <${Ze} label="Versions" columns=${[{title:"Version",kind:"main id",cell:h=>u`<${lt} digest=${h.digest} /> ${s(h)}
    ${h.commit&&u`<div class="secondary"><${Fu} commit=${h.commit} /></div>`}`},{title:"Number",kind:"number",cell:h=>h.number},{title:"Time",cell:h=>u`<${ot} value=${h.at} />`},{title:"Author",kind:"name",cell:h=>u`<${O} value=${h.author} />`},{title:"Change",kind:"long",cell:({kind:h,error:_})=>u`${h.replaceAll("-"," ")}
    ${_&&u`<div class="secondary">
        <${O} value=${_.split(`
`)[0]} max=${200} />
      </div>`}`},{title:"Action",kind:"control",cell:h=>{if(h.digest===t.active||h.digest===t.canary?.digest||h!==wr(n,h.digest))return null;let{label:g,warning:y}=Hu(n,h.digest);return u`<${Z}
      kind=${y?"small danger":"small"}
      needs="deploy"
      onClick=${()=>o(h.digest)}
    >
      ${g}
    <//>`}}]} rows=${l} rowKey=${h=>h.number} />
    ${r}
    <div class="card-footer"><${fn} needs="deploy" action="Changing the version" /></div>
  `}function Ch({desired:{active:e,canary:t},entries:n,counts:o,onEnd:l}){let{percent:r,min_messages:s,min_seconds:a}=t.plan,{succeeded:f=0,failed:d=0,inconclusive:$=0,first_failure:h}=o??{},_=(Date.now()-Date.parse(t.started_at))/1e3,g=si(n),y=[["handled",F(f)],["failed",F(d)],["inconclusive",F($)]],C=`${F(f)} of ${we(s,"message")}`,T=(b,A,x)=>u`<label class="goal">${b}<progress max=${x||1} value=${x?A:1} /></label>`,L=u`<${Z} kind="small" needs="deploy" onClick=${l}>Abort canary<//>`;return u`<${Me} title="Canary" tools=${L}>
    <div class="comparison">
      <div class="stack tight">
        <h3>Active version <${lt} digest=${e} /></h3>
        <p>
          Gets ${100-r}% of the messages, and each one that the canary doesn't acknowledge.
        </p>
        ${g&&u`<p class="muted">
            Since <${ot} value=${g.at} />, by <${O} value=${g.author} />
          </p>`}
      </div>
      <div class="stack tight">
        <h3>Canary <${lt} digest=${t.digest} /></h3>
        <p>Gets ${r}% of the messages. It is promoted when it has reached both goals.</p>
        ${o&&u`<${Zn} kind="stats" rows=${y} />`}
        ${o&&T(C,f,s)}
        ${T(`${cn(_)} of ${cn(a)}`,_,a)}
        ${h&&u`<${ye} level="warning">
            <strong>First failure:</strong> <${O} value=${h.error} max=${600} />
          <//>`}
      </div>
    </div>
  <//>`}function Eh(e,t){return t===null?`The setting ${e} is unset, as it was then.`:`The setting ${e} is back to "${t}".`}function Mh({name:e,digest:t,history:n,onClose:o}){let[{isBusy:l,result:r,error:s},a]=q({}),[{desired:f,entries:d}]=q(n),$=wr(d,t),h=$.is_rolled_back,_=t===f.active,{label:g,warning:y}=_?{label:"Abort canary"}:Hu(d,t),C=s?.isTemporary?"Not confirmed; check the versions":"The host refused it";async function T(){a({isBusy:!0});try{let x={body:{version:t,expected_number:f.number,force:h},timeoutMs:Sh};a({result:await Vt("POST",`${Mn(e)}/rollback`,x)})}catch(A){a({error:A})}gn()}let L=u`<${lt} digest=${t} />`,b=`${e}: ${g}`;return r?u`<${Xn} title=${b} onClose=${o}>
      <p class="lead" role="status">
        <${vn} level="ok" /><span>Version ${L} is active.</span>
      </p>
      ${Object.entries(r.settings).map(([A,x])=>u`<p>
            <${O} value=${Eh(A,x)} max=${340} />
          </p>`)}
      ${r.warnings.map(A=>u`<${ye} level="warning"><${O} value=${A} max=${600} /><//>`)}
      <p class="muted">The list of versions shows how many hosts run it.</p>
      <div class="dialog-actions"><${Z} onClick=${o}>Close<//></div>
    <//>`:u`<${Xn} title=${b} onClose=${o}>
    <p>
      ${_?u`Version ${L} gets all messages.`:u`Version ${L} replaces <${lt} digest=${f.active} /> on all hosts.`}
      ${f.canary&&" The canary ends."}
      ${!_&&" If it ran before, it gets the settings that it had then."}
      ${" Running calls finish first. Secrets stay the same."}
    </p>
    ${$.commit&&u`<p><${Fu} commit=${$.commit} /></p>`}
    ${y&&u`<${ye} level="warning"><${O} value=${y} max=${340} /><//>`}
    <${De} error=${s} title=${C} />
    ${l&&u`<p role="status">The host checks the version…</p>`}
    <${it} text=${Oe("rollback",{handler:e,force:h},[Jn(t)])} />
    <div class="dialog-actions">
      <${Z} onClick=${o}>${l?"Close":"Cancel"}<//>
      <${Z}
        kind=${y?"primary danger":"primary"}
        isDisabled=${l||s?.status===409}
        onClick=${T}
      >
        ${g}
      <//>
    </div>
  <//>`}var Ah=[{title:"Failure",kind:"main long",cell:e=>u`<${O} value=${e.detail} max=${600} />`},{title:"Times",kind:"number",cell:e=>u`<${Mt} value=${e.times} />`},{title:"Last",cell:e=>u`<${ot} value=${e.at} />`}];function Bu({name:e,status:t}){let n=t.handlers.find(l=>l.name===e),o=u`<${O} value=${e} max=${140} />`;return u`
    <${At}
      title=${n?e:"Unknown handler"}
      heading=${o}
      parents=${[["Handlers",se.handlers]]}
      subtitle=${n&&u`<${Lh} handler=${n} />`}
    >
      ${n&&u`<a class="button" href=${se.groups({handler:e})}>Show dead letters</a>`}
    <//>
    ${n?u`<${Ph} handler=${n} status=${t} />`:u`<div class="card">
            <${Ve} title="Unknown handler">
              This host doesn't have it, or your token can't see it.
            <//>
          </div>`}
  `}function Lh({handler:e}){let{digest:t,compiling:n}=e;return u`
    <${Ts} handler=${e} />
    ${t&&u` Version <${lt} digest=${t} />`}
    ${n&&u` · compiling <${lt} digest=${n} />`}
  `}function Ph({handler:e,status:t}){let{name:n,component:o,problem:l,canary_error:r,failed_requests:s}=e,a=t.subscriptions.filter(f=>_n(f).includes(n));return u`
    ${l&&u`<${ye} level="error"><${O} value=${l} /><//>`}
    ${r&&u`<${ye} level="warning">
        <strong>The canary was rolled back:</strong> <${O} value=${r} />
      <//>`}
    ${o?u`<${ye}>
            This handler runs the file <code><${O} value=${o} /></code>, so it has no
            history. To deploy or roll back, the operator replaces that file.
          <//>`:u`<${Iu} name=${n} />`}
    ${a.length>0&&u`<${vr} subscriptions=${a} />`}
    ${s&&u`<${Dh} requests=${s} />`}
    <${rc} handler=${e} />
    <${Ou} name=${n} isShared=${t.hosts?.length>1} />
  `}function Dh({requests:e}){return u`<${Me} title="Failed requests and background work">
    <${Ze}
      label="Failed requests and background work"
      columns=${Ah}
      rows=${e}
      rowKey=${t=>t.detail}
    />
  <//>`}var ii=5,Nh=25,Rh=[{title:"Host",kind:"main",cell:e=>u`<${O} value=${e.name} />`},{title:"State",cell:e=>u`<${jh} host=${e} />`},{title:"Version",cell:e=>u`<${O} value=${e.version} />`},{title:"Configuration",cell:e=>u`<${lt} digest=${e.configuration_digest} />`},{title:"Problems",kind:"long",cell:e=>u`<${Wh} host=${e} />`}];function Vu({status:e,summary:t}){let{subscriptions:n,workers:o,hosts:l=[]}=e.data,r=li(Za(n)),s=Xa(t.data),a=ec(n),f=$n(()=>Qa(e.data,t.data,r.data),[e.data,t.data,r.data]),d=Math.max(1,l.filter(_=>!_.is_silent).length),$=Et(n.map(_=>_.messages_per_second)),h=u`<span class="muted">${we(d,"host")} · ${Fl($)}</span>`;return u`
    <${Oh}
      total=${f.length}
      level=${f[0]?.level}
      sources=${[e,t,r]}
      isCertain=${s.length===0&&a.length===0}
    />
    ${f.length===0&&s.length>0&&u`<${Hh} names=${s} />`}
    ${o?.warnings.map(_=>u`<${Fh} text=${_} />`)}
    ${!e.error&&u`<${De} error=${t.error} title="Can't check the dead letters" />`}
    ${f.length>0&&u`<${Bh} items=${f} />`}
    <${Me} title="Last hour" tools=${h}>
      <${wt} result=${r} what="the last hour">
        ${({start:_,total:g})=>u`<${Pu} start=${_} series=${g} />`}
      <//>
    <//>
    <${vr} subscriptions=${n} />
    ${a.length>0&&u`<${Uh} warnings=${a} />`}
    ${l.length>1&&u`<${zh} hosts=${l} />`}
  `}function Oh({total:e,level:t,sources:n,isCertain:o}){Vl();let l=Ih(e,t,n,o);return nl(e>0?`(${F(e)}) Overview`:"Overview"),u`<div class="headline ${l.level}" aria-live="polite">
    <${vn} level=${l.level} />
    <h1 tabindex="-1">${l.text}</h1>
  </div>`}function Ih(e,t,n,o){return e>0?{level:t,text:`${we(e,"thing needs","things need")} attention`}:n.every(xa)?{level:"ok",text:o?"Everything is all right":"No known problems"}:{level:"unknown",text:n.some(r=>r.error)?"The current state is unknown":"Checking\u2026"}}function Hh({names:e}){return u`<p class="muted">
    <${O} value=${e.join(", ")} max=${140} /> didn't report a number of dead letters.
    ${" "}<a href=${se.groups()}>A scan finds any that the host doesn't know.</a>
  </p>`}function Fh({text:e}){return u`<p><${O} value=${vt(e)} max=${300} />.</p>`}function Bh({items:e}){let[t,n]=q(ii),o=e.length-t;return u`<section class="card" aria-label="Needs attention">
    <ul class="rows">
      ${e.slice(0,t).map(l=>u`<${Vh} key=${l.key} item=${l} />`)}
    </ul>
    ${o>0&&u`<div class="pager">
        <span class="grow muted">and ${F(o)} more</span>
        <${Z} kind="small" onClick=${()=>n(t+Nh)}>Show more<//>
      </div>`}
  </section>`}function Vh({item:{level:e,subject:t,text:n,detail:o,link:l,command:r,resume:s}}){return u`<li>
    <${vn} level=${e} />
    <p class="grow">
      <strong><${O} value=${t} max=${140} /></strong> ${n}
      ${o&&u`: <span class="muted"><${O} value=${o} max=${300} /></span>`}
    </p>
    ${l&&u`<a class="button small" href=${l.href}>${l.label}</a>`}
    ${r&&u`<${it} text=${r} />`}
    ${s&&u`<${ri} subscription=${s} />`}
  </li>`}function Uh({warnings:e}){let{rows:t,pager:n}=jt(e,"warnings"),o=l=>u`<li key=${l}>
      <${vn} level="warning" />
      <p class="grow"><${O} value=${l} max=${1e3} /></p>
    </li>`;return u`<${Me} title="Warnings about queues">
    <ul class="rows">
      ${t.map(o)}
    </ul>
    ${n}
  <//>`}function zh({hosts:e}){let{rows:t,pager:n}=jt(e,"hosts");return u`<${Me} title="Hosts">
    <${Ze} label="Hosts" columns=${Rh} rows=${t} rowKey=${l=>e.indexOf(l)} />
    ${n}
  <//>`}function jh({host:e}){return e.is_silent?u`<${zt} level="error">silent for ${cn(e.last_seen_seconds)}<//>`:u`<${zt} level="ok">running<//>
    ${e.is_this_host&&u` <span class="muted">this host</span>`}`}function Wh({host:{problems:e}}){if(e.length===0)return u`<span class="muted">none</span>`;let t=({text:o})=>u`<p><${O} value=${o} max=${300} /></p>`,n=e.length-ii;return u`
    ${e.slice(0,ii).map(t)}
    ${n>0&&u`<p class="muted">and ${F(n)} more</p>`}
  `}var Uu="The host doesn't accept this token.";function zu({reason:e}){let[t,n]=q({}),o=t.problem??e;async function l(r){r.preventDefault();let s=r.target.elements.token.value.trim();if(!/^[ -~]+$/.test(s))return n({problem:Uu});n({isBusy:!0});try{await Vt("GET","v1/caller",{token:s}),Ol(s)}catch(a){n({problem:a.status===401?Uu:a.message})}}return u`<${ju} title="Sign in">
    <${De} error=${o&&{message:o}} />
    <p>Run this command to sign in:</p>
    <${it} text="pumphouse ui" />
    <form onSubmit=${l}>
      <p>Or paste a token. Only this tab keeps it.</p>
      <label class="field">
        Token
        <input name="token" type="password" autocomplete="off" required />
      </label>
      <${Z} type="submit" kind="primary" isDisabled=${t.isBusy}>Sign in<//>
    </form>
  <//>`}function ai({error:e}){return u`<${ju} title="Connecting…" kind=${e?"":"loading"}>
    ${e&&u`<${De} error=${e} />
      <p>The page keeps trying.</p>
      <${Z} onClick=${()=>Yn()}>Sign out<//>`}
  <//>`}function ju({title:e,kind:t="",children:n}){return nl(e),u`<main class="panel ${t}">
    <span class="brand"><img src="ui/icon.svg" alt="" width="28" height="28" />Pumphouse</span>
    <div class="card">
      <h1 tabindex="-1">${e}</h1>
      ${n}
    </div>
  </main>`}var Gh="This link has expired or was already used. Run the command again.";function qh(){let{token:e,reason:t}=pa();return Yh()?u`<${ai} />`:e?u`<${Kh} key=${e} />`:u`<${zu} reason=${t} />`}function Yh(){let[e,t]=q(cs);return nt(()=>{addEventListener("hashchange",()=>{let n=cs();n!==null&&t(n)})},[]),nt(()=>{if(e===null)return;let n=o=>o.status===401?Gh:`Can't sign in: ${o.message}`;Vt("POST","v1/sign-in",{body:{code:e},token:null}).then(({token:o})=>Ol(o),o=>{Zo()||Yn(n(o))}).finally(()=>t(null))},[e]),e!==null}function Kh(){let e=Re("v1/caller",{intervalMs:null}),t=Re("status"),n=Re("v1/dead-letters/summary",{intervalMs:Qn}),o=ka(),l=!!(e.data&&t.data);return Jh(o.path),l?u`<${os.Provider} value=${e.data}>
    <${Qh} caller=${e.data} section=${o.segments[0]} total=${n.data?.total} />
    <main class=${t.error?"stale":""}>
      ${t.error&&u`<${Zh} status=${t} />`}
      <${Xh} key=${o.path} route=${o} status=${t} summary=${n} />
    </main>
  <//>`:u`<${ai} error=${e.error??t.error} />`}function Jh(e){let t=mt(e);pt(()=>{t.current!==e&&(t.current=e,scrollTo(0,0),Kn())},[e])}function Qh({caller:e,section:t,total:n}){let o=r=>t===r?"page":void 0,l=r=>{r.preventDefault(),Kn()};return u`<header>
    <a class="skip button" href=${location.hash||se.overview} onClick=${l}>
      Skip to content
    </a>
    <span class="brand"><img src="ui/icon.svg" alt="" width="22" height="22" />Pumphouse</span>
    <nav aria-label="Main">
      <a href=${se.overview} aria-current=${o(void 0)}>Overview</a>
      <a href=${se.groups()} aria-current=${o("dead-letters")}>
        Dead letters ${n>0&&u`<span class="counter">${F(n)}</span>`}
      </a>
      <a href=${se.handlers} aria-current=${o("handlers")}>Handlers</a>
    </nav>
    <span class="caller"><${O} value=${e.name} />${e.tenant&&` \xB7 ${e.role}`}</span>
    <${Z} kind="quiet small" onClick=${()=>Yn()}>Sign out<//>
  </header>`}function Zh({status:{error:e,updatedAt:t}}){Vl();let n=cn((Date.now()-t)/1e3);return u`<div class="banner">
    <${ye} level="warning">
      <span role="alert">
        <strong>Connection lost:</strong> <${O} value=${e.message} />.
      </span>
      ${` The data is ${n} old. The page keeps trying.`}
    <//>
  </div>`}function Xh({route:e,status:t,summary:n}){let[o]=ca(s=>console.error(s)),[l,...r]=e.segments;return o?u`<${At} title="This view has failed" />
      <${De}
        error=${o}
        title="Reload the page, or use the commands. The error was"
      />`:l?l==="dead-letters"&&r.length<=1?u`<${Ya} page=${r[0]} query=${e.query} status=${t.data} />`:l==="handlers"&&r.length===0?u`<${oc} status=${t.data} />`:l==="handlers"?u`<${Bu} name=${r.join("/")} status=${t.data} />`:u`<${At} title="Page not found" />
    <p><a href=${se.overview}>Go to the overview</a></p>`:u`<${Vu} status=${t} summary=${n} />`}ma();Qi(u`<${qh} />`,document.getElementById("app"));
